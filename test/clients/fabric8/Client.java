import io.fabric8.kubernetes.api.model.ConfigMapBuilder;
import io.fabric8.kubernetes.api.model.ListOptionsBuilder;
import io.fabric8.kubernetes.client.KubernetesClient;
import io.fabric8.kubernetes.client.KubernetesClientBuilder;
import io.fabric8.kubernetes.client.KubernetesClientException;
import io.fabric8.kubernetes.client.dsl.PodResource;
import io.fabric8.kubernetes.client.extended.leaderelection.LeaderCallbacks;
import io.fabric8.kubernetes.client.extended.leaderelection.LeaderElectionConfigBuilder;
import io.fabric8.kubernetes.client.extended.leaderelection.resourcelock.LeaseLock;
import java.io.ByteArrayOutputStream;
import java.net.InetAddress;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.Random;
import java.util.concurrent.CountDownLatch;

/** The steps of ../clients.test with fabric8's client. Bouncy Castle is absent, as in a default project. */
public class Client {
  static final String NAMESPACE = "clients";
  static final KubernetesClient client = new KubernetesClientBuilder().build();
  static final PodResource target = client.pods().inNamespace(NAMESPACE).withName("target");

  static void discover() {
    var resources = client.getApiResources(client.getApiGroup("apps").getPreferredVersion().getGroupVersion()).getResources();
    System.out.println("discovery " + resources.stream().filter(each -> each.getKind().equals("Deployment")).findFirst().get().getName());
  }

  static void page() {
    int objects = 0, pages = 0;
    for (String token = null; pages == 0 || (token != null && !token.isEmpty()); pages++) {
      var list = client.configMaps().inNamespace(NAMESPACE).withLabel("paged").list(new ListOptionsBuilder().withLimit(10L).withContinue(token).build());
      objects += list.getItems().size();
      token = list.getMetadata().getContinue();
    }
    System.out.println("paging " + objects + " objects in " + pages + " pages");
  }

  static String applyAs(String manager, String value, boolean force) {
    var wanted = new ConfigMapBuilder().withNewMetadata().withName("applied").endMetadata().addToData("v", value).build();
    var request = client.configMaps().inNamespace(NAMESPACE).resource(wanted).fieldManager(manager);
    return (force ? request.forceConflicts() : request).serverSideApply().getData().get("v");
  }

  static void apply() {
    applyAs("first", "1", false);
    try {
      applyAs("second", "2", false);
    } catch (KubernetesClientException conflict) {
      System.out.println("apply " + conflict.getCode() + " then " + applyAs("second", "2", true));
    }
  }

  static void execute() throws Exception {
    var stdout = new ByteArrayOutputStream();
    var stderr = new ByteArrayOutputStream();
    try (var session = target.writingOutput(stdout).writingError(stderr).exec("sh", "-c", "echo out; echo err >&2; exit 3")) {
      int code = session.exitCode().get();
      System.out.println("exec " + stdout.toString().trim() + " " + stderr.toString().trim() + " " + code);
    }
  }

  static void copy() throws Exception {
    byte[] data = new byte[1 << 20];
    new Random().nextBytes(data);
    boolean isCopied = target.file("/tmp/copy").upload(Files.write(Path.of("sent"), data)) && target.file("/tmp/copy").copy(Path.of("received").toAbsolutePath());
    System.out.println("copy " + (isCopied && Arrays.equals(data, Files.readAllBytes(Path.of("received"))) ? "equal" : "differs"));
  }

  static void forward() throws Exception {
    try (var port = target.portForward(8080, InetAddress.getByName("127.0.0.1"), 0);
        var answer = URI.create("http://127.0.0.1:" + port.getLocalPort() + "/").toURL().openStream()) {
      System.out.print("forward " + new String(answer.readAllBytes()));
    }
  }

  static void lead() throws Exception {
    var elected = new CountDownLatch(1);
    var settings = new LeaderElectionConfigBuilder().withName("leader").withLock(new LeaseLock(NAMESPACE, "leader", "client"))
        .withLeaseDuration(Duration.ofSeconds(3)).withRenewDeadline(Duration.ofSeconds(2)).withRetryPeriod(Duration.ofMillis(500))
        .withLeaderCallbacks(new LeaderCallbacks(elected::countDown, () -> {}, leader -> {})).build();
    var election = client.leaderElector().withConfig(settings).build().start();
    elected.await();
    election.cancel(true);
    System.out.println("leader elected");
  }

  static void inform() throws Exception {
    var store = client.configMaps().inNamespace(NAMESPACE).withLabel("watched").inform().getStore();
    while (!store.listKeys().equals(List.of(NAMESPACE + "/before"))) Thread.sleep(50);
    System.out.println("synced");
    while (!store.listKeys().equals(List.of(NAMESPACE + "/after"))) Thread.sleep(50);
    System.out.println("informer followed");
  }

  public static void main(String[] arguments) throws Exception {
    try (client) {
      discover();
      page();
      apply();
      System.out.print("logs " + target.getLog());
      execute();
      copy();
      forward();
      lead();
      inform();
    }
  }
}
