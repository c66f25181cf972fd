// The console in Chromium, against a real node. With TRIREME_SCREENSHOTS=FOLDER it saves a picture of each screen.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { readFileSync } from "node:fs";
import { after, describe, it } from "node:test";
import {
  apply,
  eventually,
  kubectl,
  loadedBytes,
  logIn,
  newPage,
  run,
  server,
  startBrowser,
  violations,
} from "./harness.mjs";
import { SECRET, startProviderAndServer } from "./provider.mjs";

const MARKUP = `<img src=x onerror=alert(1)><b id="planted">`;
const browser = await startBrowser();

function deployment(name, image, script = "echo ready to serve; httpd -f -p 8080 -h /etc", spec = {}) {
  const container = { name: "main", image, command: ["sh", "-c", script] };
  const template = {
    metadata: { labels: { app: name } },
    spec: { terminationGracePeriodSeconds: 1, containers: [container], ...spec },
  };
  return {
    apiVersion: "apps/v1",
    kind: "Deployment",
    metadata: { name },
    spec: { replicas: 2, selector: { matchLabels: { app: name } }, template },
  };
}

const object = (kind, name, rest, apiVersion = "v1") => ({ apiVersion, kind, metadata: { name }, ...rest });
const service = (name) =>
  object("Service", name, { spec: { selector: { app: name }, ports: [{ port: 80, targetPort: 8080 }] } });

/** A test with a tab of its own, in which nothing may go wrong unnoticed. */
function inTab(name, test, options) {
  it(name, async () => {
    const page = await newPage(browser, options);
    const dialog = page.getByRole("dialog");
    const save = (file) =>
      process.env.TRIREME_SCREENSHOTS &&
      page.waitForTimeout(700).then(() => page.screenshot({ path: `${process.env.TRIREME_SCREENSHOTS}/${file}.png` }));
    const shot = async (file) => {
      await save(file);
      page.faults.push(...(await violations(page)).map((each) => `${file}: ${each}`));
    };
    const tab = {
      page,
      dialog,
      shot,
      open: (path) => page.goto(`${server}/console/${path}`),
      see: (text) => page.getByText(text).filter({ visible: true }).first().waitFor(),
      link: (label) => page.getByRole("link", { name: label, exact: true }).first().click(),
      press: (label) => page.getByRole("button", { name: label, exact: true }).first().click(),
      confirm: async (label, consequence) => {
        await dialog.getByText(consequence).first().waitFor();
        await shot(`confirm-${label}`);
        await dialog.getByRole("button", { name: label }).click();
        await dialog.waitFor({ state: "detached" });
      },
    };
    try {
      await test(tab);
      assert.deepEqual(page.faults, []);
    } catch (error) {
      await save(`failed-${name.slice(0, 24).replaceAll(" ", "-")}`);
      console.log(page.url(), page.faults, await page.locator("body").innerText());
      throw error;
    } finally {
      await page.context().close();
    }
  });
}

async function replaceLine({ page }, old, line) {
  await page.locator(".cm-line", { hasText: old }).last().click();
  await page.keyboard.press("End");
  await page.keyboard.press("Shift+Home");
  await page.keyboard.insertText(line);
}

/** Finds the broken Deployment, reads why, mends it, opens its logs and a terminal, deletes and undeletes it. */
async function mendDeployment(tab, namespace) {
  const { page, see, link, press, confirm, shot } = tab;
  const trouble = page.locator(".why", { hasText: `Deployment in ${namespace}` });
  await trouble.getByText("cannot get the image of container main").waitFor();
  await shot(`overview-${namespace}`);
  await trouble.getByRole("link", { name: "web", exact: true }).click();
  await see("Check the image's name and tag");
  await page.getByRole("region", { name: "Relations" }).getByText("node-1").waitFor();
  await shot("summary-broken");

  await link("YAML");
  await replaceLine(tab, "image: busybox:nope", "imagee: busybox");
  await press("Review changes");
  await tab.dialog.getByText(/unknown field.*imagee/).waitFor();
  await press("Cancel");
  await replaceLine(tab, "imagee: busybox", "image: busybox");
  await shot("yaml");
  await press("Review changes");
  await tab.dialog.locator(".removed", { hasText: "busybox:nope" }).waitFor();
  assert.equal(kubectl(`get -n ${namespace} deploy/web -o jsonpath={..image}`), "busybox:nope");
  await confirm("Apply", "dry run");
  await link("Summary");
  await see("Deployment web is ready: 2 of 2 pods.");
  await shot("summary");

  await link("Logs");
  await eventually(() => page.getByRole("log").getByText("ready to serve").count(), 2);
  await shot("logs");
  await link("Terminal");
  await page.locator(".xterm-rows", { hasText: "#" }).waitFor();
  await page.keyboard.type("ls /; echo $((6 * 7)) in $(hostname)\n");
  await see(/42 in web-/);
  await shot("terminal");
  await page.keyboard.type("exit\n");
  await see("The shell has ended.");

  await press("Delete");
  await confirm("Delete", "All of its pods are stopped");
  await see("This Deployment was deleted");
  await shot("deleted");
  await press("Undelete");
  await confirm("Undelete", "deployment.apps/web would be undeleted");
  await link("Summary");
  await see("Deployment web is ready");
  assert.equal(
    kubectl(
      `get -n ${namespace} deploy/web -o jsonpath={.metadata.managedFields[?(@.manager=="trireme-console")].operation}`,
    ),
    "Update",
  );
}

describe("the console", () => {
  after(() => browser.close());

  inTab("logs in by a link that works once", async ({ page, see, press, shot }) => {
    const url = run("trireme", ["console"]);
    await page.goto(url);
    await see("Nothing in the cluster has trouble.");
    await page.locator(".chart canvas").first().waitFor();
    assert.equal(page.url(), `${server}/console/`);
    const bytes = await loadedBytes(page);
    assert.ok(bytes > 10_000 && bytes < 100_000, `the first load has ${bytes} bytes`);
    await see(/embedded, .*iB/);

    const second = await page.context().newPage();
    await second.goto(`${server}/console/list/nodes`);
    await second.getByRole("link", { name: "node-1" }).waitFor();
    await press("Log out");
    await second.getByRole("button", { name: "Log in" }).waitFor();
    await page.goto(url);
    await see("this login link was used or has expired");
    await page.getByLabel("bearer token").fill("wrong");
    await press("Log in");
    await see("The server does not accept this token.");
    await shot("login");
  });

  inTab("lets an administrator mend a Deployment", async (tab) => {
    kubectl("create namespace shop");
    await logIn(tab.page);
    const volumes = [{ name: "data", persistentVolumeClaim: { claimName: "uploads" } }];
    const claim = { accessModes: ["ReadWriteOnce"], resources: { requests: { storage: "1Mi" } } };
    const rules = [
      {
        host: "shop.example",
        http: {
          paths: [{ path: "/", pathType: "Prefix", backend: { service: { name: "web", port: { number: 80 } } } }],
        },
      },
    ];
    apply(
      "shop",
      object("PersistentVolumeClaim", "uploads", { spec: claim }),
      deployment("web", "busybox:nope", undefined, { volumes }),
      service("web"),
      object("Ingress", "storefront", { spec: { rules } }, "networking.k8s.io/v1"),
    );
    await mendDeployment(tab, "shop");
    const relations = tab.page.getByRole("region", { name: "Relations" });
    for (const name of ["storefront", "uploads"]) await relations.getByText(name).waitFor();
    kubectl("delete -n shop ingress/storefront");
  });

  inTab("lets the admin of one namespace do the same", async (tab) => {
    const kubeconfig = `${process.env.HOME}/alice.kubeconfig`;
    kubectl("create namespace team");
    kubectl("create rolebinding -n team alice --clusterrole=admin --user=alice");
    run("trireme", [
      "kubeconfig",
      "alice",
      "-n",
      "team",
      "--server",
      server,
      "--data-dir",
      `${process.env.NODES}/node-1/data`,
      "--output-file",
      kubeconfig,
    ]);
    apply("team", deployment("web", "busybox:nope"));
    await logIn(tab.page, "--kubeconfig", kubeconfig);
    await mendDeployment(tab, "team");
    assert.equal(await tab.page.getByRole("link", { name: "Nodes" }).count(), 0);
    await tab.link("Pods");
    await tab.page.getByLabel("Namespace").fill("");
    await tab.page.keyboard.press("Enter");
    await tab.see("at the cluster scope");
    await tab.open("list/pods?ns=shop");
    await tab.see('User "alice" cannot list resource "pods"');
    await tab.shot("forbidden");
    kubectl("delete -n team deployment/web");
  });

  inTab("shows a viewer with a token no actions", async ({ page, open, see, press }) => {
    kubectl("create serviceaccount -n shop viewer");
    kubectl("create rolebinding -n shop viewer --clusterrole=view --serviceaccount=shop:viewer");
    const request = JSON.stringify({ apiVersion: "authentication.k8s.io/v1", kind: "TokenRequest" });
    const { status } = JSON.parse(
      kubectl("create --raw /api/v1/namespaces/shop/serviceaccounts/viewer/token -f -", request),
    );
    await open("object/deployments.apps/shop/web/yaml");
    await page.getByLabel("bearer token").fill(status.token);
    await press("Log in");
    await see("You may read this object, but not change it.");
    await page.getByRole("link", { name: "Terminal" }).waitFor({ state: "detached" });
    assert.equal(await page.getByRole("button", { name: /Delete|Scale|Restart/ }).count(), 0);
    kubectl("delete serviceaccount -n shop viewer");
    // The link is already gone if one of the page's own requests has failed first.
    await page.evaluate(() => document.querySelector("aside a[href*=pods]")?.click());
    await see("Your login has expired.");
  });

  inTab("scales, restarts, rolls back and reverts", async ({ page, dialog, open, see, link, press, confirm, shot }) => {
    const field = (path) => kubectl(`get -n shop deploy/web -o jsonpath={${path}}`);
    await logIn(page);
    await open("object/deployments.apps/shop/web");
    await press("Restart");
    await confirm("Restart", "in a rolling update");
    assert.match(field(".spec.template.metadata.annotations"), /restartedAt/);
    kubectl("rollout status -n shop deploy/web");
    await press("Roll back");
    await confirm("Roll back", "It gets the pod template of this revision.");
    assert.equal(field(".spec.template.metadata.annotations"), "");
    await press("Scale");
    await dialog.getByLabel("Replicas").fill("1");
    await confirm("Scale", "This stops 1 pod.");
    assert.equal(field(".spec.replicas"), "1");

    await link("Timeline");
    const scaling = page.getByRole("listitem").filter({ hasText: "spec.replicas" }).first();
    await scaling.getByRole("button", { name: "Diff" }).click();
    await scaling.locator(".added", { hasText: "replicas: 1" }).waitFor();
    await shot("timeline");
    await press("Revert");
    await confirm("Revert", "replicas: 2");
    assert.equal(field(".spec.replicas"), "2");
    kubectl("create configmap -n shop written-meanwhile");
    await see("written-meanwhile");
  });

  inTab("merges an edit with another client's change, unless both change one field", async (tab) => {
    apply("shop", object("ConfigMap", "settings", { data: { flag: "on", size: "010", text: "a\n  b\n" } }));
    await logIn(tab.page);
    await tab.open("object/configmaps/shop/settings/yaml");
    await replaceLine(tab, /^ {2}size:/, 'size: "011"');
    await tab.press("Review changes");
    await tab.confirm("Apply", "dry run");
    assert.deepEqual(JSON.parse(kubectl("get -n shop cm/settings -o jsonpath={.data}")), {
      flag: "on",
      size: "011",
      text: "a\n  b\n",
    });
    await replaceLine(tab, /^ {2}size: "011"/, 'size: "012"');
    kubectl("label -n shop cm/settings a=b");
    await tab.link("Summary");
    await tab.link("YAML");
    await tab.see('size: "012"');
    await tab.press("Review changes");
    await tab.confirm("Apply", "dry run");
    const field = (path) => kubectl(`get -n shop cm/settings -o jsonpath={${path}}`);
    assert.deepEqual([field(".data.size"), field(".metadata.labels.a")], ["012", "b"]);

    await tab.see("a: b");
    kubectl("label -n shop cm/settings --overwrite a=live");
    await tab.see("a: live");
    await replaceLine(tab, /^ {2}size: "012"/, 'size: "013"');
    for (let times = 0; times < 4; times++) await tab.page.keyboard.press("Control+z");
    await tab.see('size: "012"');
    await tab.see("a: live");
    await replaceLine(tab, /^ {2}size: "012"/, 'size: "013"');
    kubectl('patch -n shop cm/settings -p {"data":{"size":"theirs"}}');
    await tab.press("Review changes");
    await tab.dialog.getByText("data.size was changed by another client").waitFor();
  });

  inTab("edits and reverts one value without changing texts with blanks", async (tab) => {
    const data = { a: "info", b: "server {\n\tlisten 80;\n \n\troot /usr/share/nginx/html;\n}\n" };
    const edges = ["", " ", "\t", "\n", "\n\n", " \n", "\n ", "\n \n", "\r\n", "\u0085", "\u2028"];
    for (const middle of ["", "x", "a line that is long enough to be folded\n \n# and one more"]) {
      for (const start of edges) for (const end of edges) data[`t${Object.keys(data).length}`] = start + middle + end;
    }
    kubectl("create -n shop -f -", JSON.stringify(object("ConfigMap", "texts", { data })));
    const stored = () => JSON.parse(kubectl("get -n shop cm/texts -o json")).data;
    await logIn(tab.page);
    await tab.open("object/configmaps/shop/texts/yaml");
    await tab.see("b: |");
    await replaceLine(tab, /^ {2}a: info/, "a: debug");
    await tab.press("Review changes");
    await tab.confirm("Apply", "dry run");
    assert.deepEqual(stored(), { ...data, a: "debug" });
    await tab.link("History");
    await tab.press("Diff");
    kubectl('patch -n shop cm/texts -p {"data":{"later":"stays"}}');
    await tab.press("Revert");
    await tab.confirm("Revert", "dry run");
    assert.deepEqual(stored(), { ...data, later: "stays" });
  });

  inTab("offers no revert that would expose a Service again", async ({ page, open, see, press }) => {
    kubectl("create -n shop service nodeport closed --tcp=80");
    kubectl("set selector -n shop service/closed app=web");
    kubectl('patch -n shop service/closed -p {"spec":{"type":"ClusterIP","selector":{"app":"none"}}}');
    await logIn(page);
    await open("object/services/shop/closed");
    await press("Diff");
    await see("No revert is offered, because it may remove a protection.");
    assert.equal(await page.getByRole("button", { name: "Revert" }).count(), 0);
    kubectl("delete -n shop service/closed");
  });

  inTab("creates objects, explains their fields, and finds them", async ({ page, see, link, press, shot }) => {
    await logIn(page);
    await link("Create");
    await page.locator(".cm-content").click();
    const config = (name, field) =>
      `apiVersion: v1\nkind: ConfigMap\nmetadata: {name: ${name}, namespace: made, labels: {team: blue}}\n${field}: true\n`;
    await page.keyboard.insertText(
      [
        "apiVersion: v1\nkind: Namespace\nmetadata: {name: made}\n",
        config("first", "immutable"),
        config("second", "immutible"),
      ].join("---\n"),
    );
    await page.locator(".cm-line", { hasText: "immutable" }).click();
    await page
      .getByRole("region", { name: "Field documentation" })
      .getByText(/cannot be updated/)
      .waitFor();
    await press("Dry run");
    await see("would be created");
    assert.equal(kubectl("get namespace made --ignore-not-found"), "");
    await press("Create");
    await page.getByRole("link", { name: "ConfigMap first" }).waitFor();
    await see(/unknown field.*immutible/);
    await shot("create");
    await replaceLine({ page }, "immutible", "immutable: true");
    await press("Create");
    await page.getByRole("link", { name: "ConfigMap second" }).waitFor();

    await link("Search");
    await page.getByLabel("Search").fill("team=blue");
    await eventually(() => page.getByRole("region", { name: "ConfigMaps" }).getByRole("link").count(), 2);
    await page.getByLabel("Search").fill("web");
    for (const name of ["Deployments", "Pods", "Services"]) await page.getByRole("region", { name }).waitFor();
    await shot("search");
  });

  inTab(
    "draws where a request stops, and reverts the change before it",
    async ({ page, open, see, link, press, confirm, shot }) => {
      apply("shop", object("Pod", "client", { spec: deployment("client", "busybox").spec.template.spec }));
      kubectl("wait -n shop --for=condition=Ready pod/client");
      kubectl('patch -n shop service/web --type=merge -p {"spec":{"ports":[{"port":80,"targetPort":3000}]}}');
      await logIn(page);
      await open("follow?ns=shop");
      await page.getByLabel("From pod").fill("client");
      await page.getByLabel(/^To/).fill("web:80");
      await press("Follow");
      await page.locator(".route [data-health=trouble]", { hasText: "it listens on 8080" }).waitFor();
      await page.getByRole("region", { name: "The last change" }).getByText(/admin/).waitFor();
      await shot("follow");
      await press("Diff");
      await press("Revert");
      await confirm("Revert", "targetPort: 8080");
      await eventually(
        () => kubectl("get -n shop endpointslices -l kubernetes.io/service-name=web -o jsonpath={..port}"),
        "8080",
      );
      await press("Follow");
      await see("Pod client reaches Service web.");
      await link("Events");
      await see("Scheduled");
      assert.ok(await page.locator(".rows").evaluate((rows) => rows.scrollWidth === rows.clientWidth));
      await shot("events");
      kubectl("delete -n shop pod/client");
    },
  );

  inTab(
    "serves a pod: summary, logs, terminals and a debug container",
    async ({ page, open, see, link, press, confirm, shot }) => {
      const script = "echo needle; seq 600; seq 400 | xargs; exec sleep 900";
      const { spec } = deployment("", "busybox", script).spec.template;
      spec.containers[0].resources = { limits: { memory: "64Mi" } };
      spec.containers.unshift({ name: "aside", image: "busybox", command: ["sleep", "900"] });
      const annotations = { "kubectl.kubernetes.io/default-container": "main" };
      apply("shop", { ...object("Pod", "", { spec }), metadata: { name: "daily", annotations } });
      kubectl("wait -n shop --for=condition=Ready pod/daily");
      await logIn(page);
      await open("object/pods/shop/daily");
      await see(/iB used, request 64Mi, limit 64Mi/);
      await shot("pod");

      await link("Logs");
      await page.getByLabel("Search").fill("needle");
      await see("Found in 0 of the 500 lines loaded");
      await page.getByLabel("Length").selectOption("5000");
      await see("Found in 1 of the 602 lines loaded");
      await page.getByLabel("Search").fill("");
      await page.getByLabel("Wrap").check();
      await eventually(
        () =>
          page
            .getByRole("log")
            .evaluate((log) => log.scrollWidth === log.clientWidth && log.textContent.endsWith(" 400")),
        true,
      );
      await shot("logs-wrapped");
      const [download] = await Promise.all([page.waitForEvent("download"), press("Download")]);
      assert.match(readFileSync(await download.path(), "utf8"), /^==> daily\/main <==\nneedle\n1\n2\n/);

      const shells = () => kubectl("exec -n shop daily -c main -- ps -o comm").match(/^sh$/gm)?.length ?? 0;
      await link("Terminal");
      await page.locator(".xterm-rows", { hasText: "#" }).waitFor();
      await page.keyboard.type("kept=$((6 * 7))\n");
      await link("Logs");
      await link("Pods");
      await press("Cancel");
      await link("Terminal");
      await page.locator(".xterm").click();
      await page.keyboard.type("echo still $kept\n");
      await see("still 42");
      assert.equal(shells(), 1);

      await press("Debug");
      await confirm("Start", "opens a terminal in it");
      await eventually(async () => /debugger-/.test(await page.getByLabel("Container").inputValue()), true);
      await page.locator(".xterm-rows", { hasText: "#", hasNotText: "still" }).waitFor();
      await page.locator(".xterm").click();
      await page.keyboard.type("ps\n");
      await see("sleep 900");
      await link("Pods");
      await confirm("Leave", "interrupts a command");
      await eventually(() => kubectl("exec -n shop daily -c main -- ps -o args").match(/^sh$/gm)?.length, 1);
      kubectl("delete -n shop pod/daily");
    },
  );

  inTab(
    "runs a CronJob, shows rules, and offers actions by the object's name",
    async ({ page, open, see, press, confirm, shot }) => {
      kubectl("create cronjob -n made report --image=busybox --schedule=@yearly -- true");
      kubectl("create role -n made one --verb=patch --resource=deployments --resource-name=mine");
      kubectl("create ingress -n made site --rule=site.example/api*=api:80,tls=site");
      const ingress = [{ from: [{ podSelector: { matchLabels: { app: "web" } } }], ports: [{ port: 5432 }] }];
      apply("made", object("NetworkPolicy", "db", { spec: { podSelector: {}, ingress } }, "networking.k8s.io/v1"));
      await logIn(page);
      await open("object/cronjobs.batch/made/report");
      await press("Run now");
      await confirm("Run now", "creates a Job");
      await see(/Job report-manual-\w+ has completed/);
      const rules = {
        "roles.rbac.authorization.k8s.io/made/one": "patch apps deployments mine",
        "ingresses.networking.k8s.io/made/site": "site.example /api (Prefix) api:80 site",
        "networkpolicies.networking.k8s.io/made/db": "Ingress pods with app=web in this namespace 5432/TCP",
      };
      for (const [path, name] of Object.entries(rules)) {
        await open(`object/${path}`);
        await page.getByRole("row", { name }).waitFor();
        await shot(`rules-${path.split(".")[0]}`);
      }

      for (const name of ["mine", "other"]) kubectl(`create deployment -n made ${name} --image=busybox --replicas=0`);
      kubectl("create rolebinding -n made one --role=one --serviceaccount=made:default");
      kubectl("create rolebinding -n made view --clusterrole=view --serviceaccount=made:default");
      await press("Log out");
      await page.getByLabel("bearer token").fill(kubectl("create token -n made default"));
      await press("Log in");
      await page.getByRole("row").first().waitFor();
      for (const [name, offered] of [
        ["mine", 1],
        ["other", 0],
      ]) {
        await open(`object/deployments.apps/made/${name}`);
        await page.locator(".heading .buttons").waitFor({ state: "attached" });
        assert.equal(await page.getByRole("button", { name: "Restart" }).count(), offered);
      }
      kubectl("delete namespace made");
    },
  );

  inTab("shows several namespaces together", async ({ page, dialog, open, see, link, press, confirm, shot }) => {
    for (const name of ["east", "west", "north"]) {
      kubectl(`create namespace ${name}`);
      apply(name, service(`of-${name}`));
    }
    const seeChosen = async () => {
      for (const name of ["of-east", "of-west"]) await see(name);
      assert.equal(await page.getByText("of-north").count(), 0);
    };
    await logIn(page);
    await press("Choose several");
    for (const name of ["east", "west"]) await dialog.getByLabel(name).check();
    await confirm("Show", "north");
    await seeChosen();
    await link("Timeline");
    await seeChosen();
    await open("search?ns=east,west&q=of-");
    await seeChosen();
    await open("list/services?ns=east,west");
    await seeChosen();
    apply("west", service("later"));
    await see("later");
    await shot("several-namespaces");

    kubectl("create serviceaccount -n east both");
    for (const name of ["east", "west"])
      kubectl(`create rolebinding -n ${name} both --clusterrole=view --serviceaccount=east:both`);
    const request = JSON.stringify({ apiVersion: "authentication.k8s.io/v1", kind: "TokenRequest" });
    const { status } = JSON.parse(
      kubectl("create --raw /api/v1/namespaces/east/serviceaccounts/both/token -f -", request),
    );
    await press("Log out");
    await page.getByLabel("bearer token").fill(status.token);
    await press("Log in");
    await page.getByLabel("Namespace").fill("east, north, west");
    await page.keyboard.press("Enter");
    await see(/This list is incomplete: .*"north"/);
    await seeChosen();
    kubectl("delete namespace east west north --wait=false");
  });

  inTab("debugs a pod under the restricted security level", async ({ page, open, see, press, confirm }) => {
    kubectl("create namespace strict");
    kubectl("label namespace strict pod-security.kubernetes.io/enforce=restricted");
    const securityContext = { runAsNonRoot: true, runAsUser: 1234, seccompProfile: { type: "RuntimeDefault" } };
    const { spec } = deployment("", "busybox", "exec sleep 900", { securityContext }).spec.template;
    spec.containers[0].securityContext = { allowPrivilegeEscalation: false, capabilities: { drop: ["ALL"] } };
    await logIn(page);
    apply("strict", object("Pod", "app", { spec }));
    kubectl("wait -n strict --for=condition=Ready pod/app");
    await open("list/pods?ns=strict");
    await page.getByRole("link", { name: "app", exact: true }).click();
    await press("Debug");
    await confirm("Start", "Restricted");
    await page.locator(".xterm-rows", { hasText: "$" }).waitFor();
    await page.locator(".xterm").click();
    await page.keyboard.type("id\n");
    await see("uid=1234");
    await page.evaluate(() => history.go(-2));
    await confirm("Leave", "interrupts a command");
    await page.getByRole("heading", { name: /^Pods/ }).waitFor();
    kubectl("delete namespace strict --wait=false");
  });

  for (const method of [undefined, "client_secret_post"])
    inTab(`says why an OpenID login fails (${method ?? "in the browser"})`, async ({ page, see, press }) => {
      const { server, setSecret, stop } = await startProviderAndServer(method);
      const attempt = async (user, outcome) => {
        await page.context().clearCookies();
        await page.goto(`${server}/console/`);
        await page.getByRole("button", { name: /^Continue with/ }).click();
        await page.locator("[name=login]").fill(user);
        await page.locator("[name=password]").fill("any");
        await press("Sign-in");
        await press("Continue");
        await see(outcome);
      };
      try {
        await attempt("unverified", "email not verified");
        await attempt("nameless", "It needs the claim email");
        if (!method) return;
        for (const [name, outcome] of [
          ["nonce", "belongs to another login"],
          ["verifier", "invalid_grant"],
        ]) {
          const alter = (route) =>
            route.continue({ postData: { ...route.request().postDataJSON(), [name]: "x".repeat(43) } });
          await page.route("**/oidc/redeem?*", alter);
          await attempt("ada", outcome);
          await page.unroute("**/oidc/redeem?*");
        }
        setSecret("retired");
        await attempt("ada", "console-oidc-client-secret-file");
        setSecret(SECRET);
        await attempt("ada", "ada@example.com");
      } finally {
        await stop();
      }
    });

  for (const method of [undefined, "client_secret_basic"])
    inTab(
      `logs in at an OpenID provider, renews in one of two tabs, and logs out for good (${method ?? "in the browser"})`,
      async ({ page, see, press, shot }) => {
        const { server, provider, kubectl, stop } = await startProviderAndServer(method);
        page.on("response", async (response) => {
          const text = response.url().includes("/console/api/") ? await response.text().catch(() => "") : "";
          if (text.includes(SECRET) || text.includes("id_token"))
            page.faults.push(`${response.url()} shows a credential`);
        });
        try {
          kubectl("create clusterrolebinding team --clusterrole=view --group=team");
          let [grants, revoked] = [0, false];
          provider
            .on("grant.success", () => grants++)
            .on("grant.error", (_, error) => page.faults.push(error.error_detail));
          provider.on("grant.revoked", () => {
            revoked = true;
          });
          await page.goto(`${server}/console/list/namespaces`);
          await page.getByRole("button", { name: /^Continue with/ }).waitFor();
          await shot("login-provider");
          await page.getByRole("button", { name: /^Continue with/ }).click();
          await page.getByText("[ Cancel ]").click();
          await see("The provider has refused the login");
          await page.goto(`${server}/console/list/namespaces`);
          await page.getByRole("button", { name: /^Continue with/ }).click();
          await page.locator("[name=login]").fill("ada");
          await page.locator("[name=password]").fill("any");
          await press("Sign-in");
          await press("Continue");
          await see("ada@example.com");
          await see("kube-system");
          assert.equal(page.url(), `${server}/console/list/namespaces`);

          // The session ends under a draft, which returns after the next login.
          await page.getByRole("link", { name: "Create", exact: true }).click();
          await page.locator(".cm-content").click();
          await page.keyboard.insertText("kind: Unfinished");
          await page.evaluate(() =>
            navigator.locks.request("trireme-renewal", () => {
              const { token } = JSON.parse(sessionStorage.login);
              sessionStorage.login = JSON.stringify({ token });
              const headers = { Authorization: `Bearer ${token}`, "Content-Type": "application/json" };
              return fetch("/console/api/logout", { method: "POST", headers, body: "{}" }).then(() => {});
            }),
          );
          await page.evaluate(() => document.querySelector("aside a[href*=pods]")?.click());
          await page.getByRole("button", { name: /^Continue with/ }).click();
          await press("Continue");
          await page.getByRole("link", { name: "Create", exact: true }).click();
          await see("Unfinished");
          await page.getByRole("link", { name: "Namespaces", exact: true }).click();

          const second = await page.context().newPage();
          await second.goto(page.url());
          grants = 0;
          await eventually(() => grants >= 2, true);
          kubectl("create namespace after-renewal");
          for (const each of [page, second]) await each.getByRole("link", { name: "after-renewal" }).waitFor();
          const saved = () => page.evaluate(() => JSON.parse(sessionStorage.login));
          const status = (path, bearer, body) =>
            page.evaluate(
              async ([url, options]) => (await fetch(url, options)).status,
              [
                path,
                {
                  method: body ? "POST" : "GET",
                  body: JSON.stringify(body),
                  headers: { "Content-Type": "application/json", ...(bearer && { Authorization: `Bearer ${bearer}` }) },
                },
              ],
            );
          // An early renewal leaves the session before it unexpired.
          const earlier = await saved();
          await page.evaluate(() => {
            const login = JSON.parse(sessionStorage.login);
            sessionStorage.login = JSON.stringify({ ...login, renewal: { ...login.renewal, due: 0 } });
          });
          await eventually(async () => (await saved()).token !== earlier.token, true);
          const { token, renewal } = await saved();
          assert.equal(await status("/api/v1/namespaces", token), 200);
          assert.equal(await status("/api/v1/namespaces", `console.${renewal.refreshToken}`), 401);
          await press("Log out");
          await second.getByRole("button", { name: "Log in" }).waitFor();
          for (const each of [earlier.token, token]) assert.equal(await status("/api/v1/namespaces", each), 401);
          assert.equal(await status("/console/api/oidc/renew", "", renewal), method ? 401 : 400);
          await eventually(() => revoked, true);
        } finally {
          await stop();
        }
      },
    );

  inTab("applies over an existing object, and deletes a selection", async ({ page, open, see, press, confirm }) => {
    kubectl("create namespace bulk");
    apply(
      "bulk",
      ...["old-a", "old-b", "old-c", "other"].map((name) => object("Secret", name, { data: { a: "MQ==" } })),
    );
    await logIn(page);
    await open("create?ns=bulk");
    await page.locator(".cm-content").click();
    await page.keyboard.insertText(JSON.stringify(object("Secret", "other", { data: { a: "Mg==" } })));
    await page.getByLabel("Existing objects").selectOption("apply");
    await press("Apply");
    await see("Apply failed with 1 conflict");
    await page.getByLabel("Existing objects").selectOption("force");
    await press("Apply");
    await page.getByRole("link", { name: "Secret other" }).waitFor();
    assert.equal(kubectl("get -n bulk secret/other -o jsonpath={.data.a}"), "Mg==");

    await open("list/secrets?ns=bulk");
    await see("old-a");
    await press("Select");
    await press("All");
    await page.getByLabel("Select old-b").uncheck();
    await page.getByRole("searchbox").fill("old");
    await press("Delete 2");
    await confirm("Delete", "Pods that need it can no longer start.");
    assert.equal(kubectl("get -n bulk secrets -o jsonpath={..metadata.name}"), "old-b other");
  });

  inTab("shows usage, and keeps what matters in view on a laptop and a phone", async ({ page, open, see, shot }) => {
    const isInView = async (locator) => {
      const { x, y, width, height } = await locator.first().boundingBox();
      return x + width <= page.viewportSize().width && y + height <= page.viewportSize().height;
    };
    await page.setViewportSize({ width: 1360, height: 700 });
    await logIn(page);
    assert.ok(await isInView(page.getByRole("button", { name: "Log out" })));
    await open("list/pods?ns=shop");
    await see(/^\d+Mi$/);
    await shot("usage");
    await page.setViewportSize({ width: 1360, height: 800 });
    await open("object/deployments.apps/shop/web/logs");
    await see("ready to serve");
    await shot("logs-laptop");
    // Long names give the other columns their greatest width.
    const long = "a-name-that-fills-its-whole-column";
    kubectl(`create namespace ${long}`);
    const involvedObject = { kind: "Pod", name: long, namespace: long };
    const lastTimestamp = new Date().toISOString();
    apply(long, object("Event", long, { involvedObject, lastTimestamp, type: "Warning", reason: long, message: long }));
    await open("list/events");
    const { width } = await page.locator(".message", { hasText: long }).boundingBox();
    kubectl(`delete namespace ${long} --wait=false`);
    assert.ok(width > 320, `a message is ${width} pixels wide`);
    await page.locator(".rows").hover();
    const isCut = (messages) => messages.some((each) => each.scrollHeight > each.clientHeight);
    await eventually(async () => {
      assert.equal(await page.locator(".message").evaluateAll(isCut), false);
      await page.mouse.wheel(0, 700);
      // The list loses a row when the namespace's event is deleted.
      const lastIndex = await page.getByRole("table").getAttribute("aria-rowcount");
      return page.locator(`tr[aria-rowindex="${lastIndex}"]`).count();
    }, 1);
    await shot("events-laptop");
    await page.setViewportSize({ width: 390, height: 800 });
    await open("list/pods?ns=shop");
    assert.ok(await isInView(page.locator("tbody .status")));
    await shot("pods-phone");
    await open("list/events");
    assert.ok(await isInView(page.locator("tbody").getByText(/^pod\//)));
    await shot("events-phone");
    await open("object/deployments.apps/shop/web/logs");
    await see("ready to serve");
    assert.ok(await page.getByRole("log").evaluate((log) => log.scrollWidth <= log.clientWidth));
    await shot("logs-phone");
  });

  inTab("names the data that deleting or scaling erases", async ({ page, dialog, open, press }) => {
    const claim = { accessModes: ["ReadWriteOnce"], resources: { requests: { storage: "1Mi" } } };
    const spec = {
      ...deployment("db", "busybox", "true", { schedulerName: "none" }).spec,
      persistentVolumeClaimRetentionPolicy: { whenDeleted: "Delete", whenScaled: "Delete" },
      volumeClaimTemplates: [{ metadata: { name: "files" }, spec: claim }],
    };
    kubectl("create namespace erased");
    apply("erased", object("StatefulSet", "db", { spec }, "apps/v1"));
    await eventually(() => kubectl("get -n erased pvc -o jsonpath={..ownerReferences[0].kind}"), "StatefulSet");
    await logIn(page);
    await open("object/persistentvolumeclaims/erased/files-db-0");
    await press("Delete");
    await dialog.getByText(/lost for good.*StatefulSet db controls it/).waitFor();
    await open("object/statefulsets.apps/erased/db");
    await press("Delete");
    await dialog.getByText("Volume claims (files) are deleted").waitFor();
    await press("Cancel");
    await press("Scale");
    await dialog.getByRole("spinbutton").fill("1");
    await dialog.getByText("Volume claims (files) are deleted").waitFor();
    kubectl("delete -n erased statefulset/db");
  });

  inTab(
    "hides the values of a Secret until asked, and edits them as text",
    async ({ page, open, see, link, press, confirm }) => {
      for (const password of ["first", "hunter2"]) apply("shop", object("Secret", "db", { stringData: { password } }));
      const isHidden = async () => assert.doesNotMatch(await page.content(), /hunter2|aHVudGVyMg/);
      await logIn(page);
      await open("object/secrets/shop/db");
      await see("••••••••");
      await isHidden();
      await press("Show values");
      await see("hunter2");
      await link("YAML");
      await see("The YAML of a Secret contains its values");
      await isHidden();
      await link("History");
      await press("Diff");
      await see("password: (hidden, changed)");
      await isHidden();
      await press("Show values");
      await see("password: aHVudGVyMg==");

      kubectl('patch -n shop secret/db -p {"data":{"binary":"/wA=","lines":"YQ0KYg==","old":""}}');
      await open("object/secrets/shop/db");
      await press("Edit values");
      await page.getByLabel("password", { exact: true }).fill("größer\n");
      await press("Remove old");
      await confirm("Save", "mounted files");
      assert.deepEqual(JSON.parse(kubectl("get -n shop secret/db -o jsonpath={.data}")), {
        binary: "/wA=",
        lines: "YQ0KYg==",
        password: Buffer.from("größer\n").toString("base64"),
      });
    },
  );

  inTab("lists a custom kind live, with search, filter, sorting and keys", async ({ page, see, press, shot }) => {
    const columns = [
      { name: "Size", type: "string", jsonPath: ".spec.size" },
      { name: "Status", type: "string", jsonPath: ".spec.phase" },
    ];
    const schema = { openAPIV3Schema: { type: "object", "x-kubernetes-preserve-unknown-fields": true } };
    const versions = [{ name: "v1", served: true, storage: true, schema, additionalPrinterColumns: columns }];
    const spec = {
      group: "example.com",
      scope: "Namespaced",
      names: { plural: "widgets", kind: "Widget", shortNames: ["wd"] },
      versions,
    };
    const widget = (name, size, phase) => object("Widget", name, { spec: { size, phase } }, "example.com/v1");
    const names = async () => (await page.locator("tbody a").allInnerTexts()).join(" ");
    await logIn(page);
    apply("shop", object("CustomResourceDefinition", "widgets.example.com", { spec }, "apiextensions.k8s.io/v1"));
    kubectl("wait --for=condition=Established crd/widgets.example.com");
    await page.keyboard.press("/");
    await page.getByRole("link", { name: "Widgets" }).waitFor();
    await shot("kinds");
    await page.keyboard.type("wd\n");
    await see("No Widgets");
    apply("shop", widget("a", "2Gi", "Ready"), widget("b", "900Mi", "Failed"), widget("c", "10Gi", "Ready"));
    await eventually(names, "a b c");
    await press("Size");
    await eventually(names, "b a c");
    await press("Size");
    await page.getByLabel("Filter").selectOption("Ready");
    await page.reload();
    await eventually(names, "c a");
    await page.getByLabel("Search").fill("2gi");
    await eventually(names, "a");
    await page.getByLabel("Search").fill("");
    await eventually(names, "c a");
    await page.locator("tbody a").first().focus();
    await page.keyboard.press("ArrowDown");
    await page.keyboard.press("Enter");
    await page.getByRole("heading", { name: "a", exact: true }).waitFor();
    kubectl("delete -n shop widget/a");
    await see("This Widget was deleted");
  });

  inTab("shows markup in every field as text", async ({ page, open, press }) => {
    const noisy = deployment("noisy", "busybox", `echo '${MARKUP}' | tee /dev/termination-log; exit 1`);
    noisy.metadata.annotations = { note: MARKUP };
    noisy.spec.replicas = 1;
    const involvedObject = { kind: "Deployment", name: "noisy", namespace: "shop" };
    const status = {
      conditions: [{ type: "Ready", status: "False", message: MARKUP }, { type: MARKUP, status: { a: MARKUP } }, null],
    };
    const roleName = `<b id="planted">`;
    apply(
      "shop",
      noisy,
      object("Event", "noisy", { involvedObject, type: "Warning", reason: "<b id=planted>", message: MARKUP }),
      object("ConfigMap", "noisy", { data: { page: MARKUP } }),
      object("Widget", "noisy", { spec: { size: MARKUP, phase: MARKUP }, status }, "example.com/v1"),
      object("Role", roleName, {}, "rbac.authorization.k8s.io/v1"),
    );
    run("kubectl", ["annotate", "-n", "shop", "cm/noisy", "a=b", `--field-manager=${MARKUP}`]);
    await logIn(page);
    const role = `object/roles.rbac.authorization.k8s.io/shop/${encodeURIComponent(roleName)}`;
    const paths = [
      "",
      "timeline",
      "list/events",
      "list/widgets.example.com",
      "object/widgets.example.com/shop/noisy",
      role,
    ];
    paths.push(
      "object/configmaps/shop/noisy",
      ...["summary", "yaml", "logs", "history"].map((tab) => `object/deployments.apps/shop/noisy/${tab}`),
    );
    for (const path of paths) {
      await open(path);
      if (path.endsWith("history")) await press("Diff");
      await page.locator("main", { hasText: "<b id=" }).waitFor();
      assert.equal(await page.locator("#planted, img").count(), 0, path);
    }
    kubectl("delete -n shop deployment/noisy event/noisy");
  });

  inTab("keeps its login from a page that a pod serves", async ({ page }) => {
    // The page reports what it can reach of its own origin.
    const probe = `<body><script>
      const attempt = (read) => { try { return String(read()) } catch (error) { return error.name } };
      const channel = new BroadcastChannel("trireme-login");
      let heard = "silence";
      channel.onmessage = () => { heard = "answer" };
      channel.postMessage({ wantsLogin: true });
      const other = open("/console/");
      setTimeout(() => { document.body.textContent = ["result", origin, attempt(() => sessionStorage.login), attempt(() => other.document.title), heard].join(" ") }, 1500);
    </script>`;
    const pod = deployment("page", "busybox", `mkdir /www; echo '${probe}' >/www/index.html; httpd -f -p 8080 -h /www`)
      .spec.template.spec;
    apply("shop", object("Pod", "page", { spec: pod }));
    kubectl("create role -n shop proxy --verb=get --resource=pods/proxy");
    kubectl("create rolebinding -n shop proxy --role=proxy --user=system:anonymous");
    const path = "/api/v1/namespaces/shop/pods/page:8080/proxy/";
    await eventually(() => run("sh", ["-c", `kubectl get --raw ${path} >/dev/null 2>&1; echo $?`]), "0");
    await logIn(page);
    const other = await page.context().newPage();
    // The first tab is busy, so it passes its login on late.
    const busy = page.evaluate(() => {
      for (const end = Date.now() + 3000; Date.now() < end;);
    });
    await Promise.all([busy, other.goto(`${server}/console/`)]);
    await other.getByRole("heading", { name: "Overview" }).waitFor();
    await page.goto(server + path);
    assert.equal(await page.getByText(/^result/).innerText(), "result null SecurityError SecurityError silence");

    // Behind kubectl proxy, pods' pages keep their origin, and the console needs and saves no login.
    const proxy = spawn("kubectl", ["proxy", "--port=18001"], { stdio: ["ignore", "pipe", "ignore"] });
    try {
      await new Promise((resolve) => proxy.stdout.once("data", resolve));
      await page.goto("http://127.0.0.1:18001/console/list/pods");
      await page.getByRole("link", { name: "page" }).waitFor();
      await page.goto(`http://127.0.0.1:18001${path}`);
      assert.match(await page.getByText(/^result/).innerText(), /^result http:\S+ undefined .* silence$/);
    } finally {
      proxy.kill();
    }
  });

  const phone = { viewport: { width: 390, height: 780 }, colorScheme: "dark" };
  inTab(
    "fits a phone, in the dark",
    async ({ page, open, see, link, press, shot }) => {
      await logIn(page);
      const screens = {
        "": "Last snapshot",
        "list/pods": "Running",
        "object/deployments.apps/shop/web": "Relations",
        timeline: "Diff",
      };
      for (const [path, text] of Object.entries(screens)) {
        await open(path);
        await page.locator("main", { hasText: text }).waitFor();
        assert.equal(await page.locator("main").evaluate((main) => main.scrollWidth), 390, path);
        await shot(`phone-${path.split("/")[0]}`);
      }
      const background = () => page.evaluate(() => getComputedStyle(document.body).backgroundColor);
      assert.equal(await background(), "rgb(13, 17, 23)");
      await press("Menu");
      await page.getByLabel("Theme").selectOption("Light");
      await eventually(background, "rgb(245, 246, 248)");
      await link("Secrets");
      await see("Opaque");
    },
    phone,
  );

  inTab("recovers from a restart of the server", async ({ page, see, link, shot }) => {
    await logIn(page);
    await link("ConfigMaps");
    await see("settings");
    run("kill-node", ["node-1"]);
    await see("Disconnected from the server.");
    await shot("disconnected");
    run("start-node", ["node-1"]);
    await page.getByText("Disconnected from the server.").waitFor({ state: "detached" });
    kubectl("create configmap -n shop after-restart");
    await see("after-restart");
    await link("Pods");
    await see("Running");
    await shot("list");
  });

  inTab(
    "cordons and drains a node within a disruption budget",
    async ({ page, dialog, open, see, press, confirm, shot }) => {
      apply(
        "shop",
        object(
          "PodDisruptionBudget",
          "web",
          { spec: { minAvailable: 2, selector: { matchLabels: { app: "web" } } } },
          "policy/v1",
        ),
      );
      await logIn(page);
      await open("object/nodes/-/node-1");
      await see(/of \d+ cores/);
      await shot("node");
      await press("Cordon");
      await confirm("Cordon", "Its pods keep running.");
      await see("Node node-1 is ready, but cordoned.");
      await press("Drain");
      await dialog.getByText("No controller replaces these pods: shop/page.").waitFor();
      await dialog.getByRole("button", { name: "Drain" }).click();
      await dialog.getByText(/shop\/web-.*disruption budget/).waitFor();
      await shot("drain");
      kubectl("delete -n shop pdb/web");
      await dialog.waitFor({ state: "detached" });
      assert.equal(kubectl("get pods -A -o name --field-selector spec.nodeName=node-1"), "");
      await press("Uncordon");
      await confirm("Uncordon", "may put pods on this node again");
      await see("Node node-1 is ready.");
    },
  );
});
