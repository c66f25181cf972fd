import io.kubernetes.client.Copy;
import io.kubernetes.client.Discovery;
import io.kubernetes.client.Exec;
import io.kubernetes.client.PodLogs;
import io.kubernetes.client.PortForward;
import io.kubernetes.client.custom.V1Patch;
import io.kubernetes.client.extended.leaderelection.LeaderElectionConfig;
import io.kubernetes.client.extended.leaderelection.LeaderElector;
import io.kubernetes.client.extended.leaderelection.resourcelock.LeaseLock;
import io.kubernetes.client.informer.SharedInformerFactory;
import io.kubernetes.client.openapi.ApiClient;
import io.kubernetes.client.openapi.ApiException;
import io.kubernetes.client.openapi.Configuration;
import io.kubernetes.client.openapi.apis.CoreV1Api;
import io.kubernetes.client.openapi.models.V1ConfigMap;
import io.kubernetes.client.openapi.models.V1ConfigMapList;
import io.kubernetes.client.util.ClientBuilder;
import io.kubernetes.client.util.PatchUtils;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.Random;
import java.util.concurrent.CountDownLatch;

/** The steps of ../clients.test with the official Java client. */
public class Client {
  static final String NAMESPACE = "clients";
  static ApiClient client;
  static CoreV1Api core;

  static void discover() throws Exception {
    var found = new Discovery(client).findAll().stream().filter(each -> each.getGroup().equals("apps") && each.getKind().equals("Deployment"));
    System.out.println("discovery " + found.findFirst().get().getResourcePlural());
  }

  static void page() throws Exception {
    int objects = 0, pages = 0;
    for (String token = null; pages == 0 || (token != null && !token.isEmpty()); pages++) {
      var list = core.listNamespacedConfigMap(NAMESPACE).labelSelector("paged").limit(10)._continue(token).execute();
      objects += list.getItems().size();
      token = list.getMetadata().getContinue();
    }
    System.out.println("paging " + objects + " objects in " + pages + " pages");
  }

  static String applyAs(String manager, String value, boolean force) throws Exception {
    var wanted = new V1Patch("{\"apiVersion\": \"v1\", \"kind\": \"ConfigMap\", \"metadata\": {\"name\": \"applied\"}, \"data\": {\"v\": \"" + value + "\"}}");
    var request = core.patchNamespacedConfigMap("applied", NAMESPACE, wanted).fieldManager(manager).force(force);
    return PatchUtils.patch(V1ConfigMap.class, () -> request.buildCall(null), V1Patch.PATCH_FORMAT_APPLY_YAML, client).getData().get("v");
  }

  static void apply() throws Exception {
    applyAs("first", "1", false);
    try {
      applyAs("second", "2", false);
    } catch (ApiException conflict) {
      System.out.println("apply " + conflict.getCode() + " then " + applyAs("second", "2", true));
    }
  }

  static void logs() throws Exception {
    try (var log = new BufferedReader(new InputStreamReader(new PodLogs(client).streamNamespacedPodLog(NAMESPACE, "target", "target")))) {
      System.out.println("logs " + log.readLine());
    }
  }

  /** The library closes a stream that is asked for only after the command has ended, so the command waits for its input. */
  static void execute() throws Exception {
    var process = new Exec(client).exec(NAMESPACE, "target", new String[] {"sh", "-c", "read line; echo out; echo err >&2; exit 3"}, true, false);
    var stdout = new BufferedReader(new InputStreamReader(process.getInputStream()));
    var stderr = new BufferedReader(new InputStreamReader(process.getErrorStream()));
    process.getOutputStream().write("\n".getBytes());
    System.out.println("exec " + stdout.readLine() + " " + stderr.readLine() + " " + process.waitFor());
  }

  static void copy() throws Exception {
    byte[] data = new byte[1 << 20];
    new Random().nextBytes(data);
    new Copy(client).copyFileToPod(NAMESPACE, "target", "target", data, Path.of("/tmp/copy"));
    try (var back = new Copy(client).copyFileFromPod(NAMESPACE, "target", "/tmp/copy")) {
      System.out.println("copy " + (Arrays.equals(data, back.readAllBytes()) ? "equal" : "differs"));
    }
  }

  static void forward() throws Exception {
    var ports = new PortForward(client).forward(NAMESPACE, "target", List.of(8080));
    ports.getOutboundStream(8080).write("GET / HTTP/1.0\r\n\r\n".getBytes());
    var answer = new BufferedReader(new InputStreamReader(ports.getInputStream(8080)));
    System.out.println("forward " + answer.lines().dropWhile(line -> !line.isEmpty()).skip(1).findFirst().get());
  }

  static void lead() throws Exception {
    var elected = new CountDownLatch(1);
    var elector = new LeaderElector(
        new LeaderElectionConfig(new LeaseLock(NAMESPACE, "leader", "client"), Duration.ofSeconds(3), Duration.ofSeconds(2), Duration.ofMillis(500)));
    new Thread(() -> elector.run(elected::countDown, () -> {})).start();
    elected.await();
    System.out.println("leader elected");
  }

  static void inform() throws Exception {
    var factory = new SharedInformerFactory(client);
    var informer = factory.sharedIndexInformerFor(
        call -> core.listNamespacedConfigMap(NAMESPACE).labelSelector("watched").resourceVersion(call.resourceVersion).watch(call.watch)
            .timeoutSeconds(call.timeoutSeconds).buildCall(null),
        V1ConfigMap.class, V1ConfigMapList.class);
    factory.startAllRegisteredInformers();
    while (!informer.getIndexer().listKeys().equals(List.of(NAMESPACE + "/before"))) Thread.sleep(50);
    System.out.println("synced");
    while (!informer.getIndexer().listKeys().equals(List.of(NAMESPACE + "/after"))) Thread.sleep(50);
    System.out.println("informer followed");
  }

  public static void main(String[] arguments) {
    try {
      client = ClientBuilder.standard().build().setReadTimeout(0);
      Configuration.setDefaultApiClient(client);
      core = new CoreV1Api(client);
      discover();
      page();
      apply();
      logs();
      execute();
      copy();
      forward();
      lead();
      inform();
    } catch (Exception failure) {
      failure.printStackTrace();
      System.exit(1);
    }
    System.exit(0); // The library's threads would keep the process alive.
  }
}
