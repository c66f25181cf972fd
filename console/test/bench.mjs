// The console with 50,000 pods, of which 100 change each second.
//
//   with_cluster.py --trireme PATH node console/test/bench.mjs
import { Agent, request } from "node:https";
import { authority, kubeconfig, kubectl, loadedBytes, logIn, newPage, server, startBrowser } from "./harness.mjs";

const PODS = 50_000;
const NAMESPACES = 10;
const CHANGES_PER_SECOND = 100;
const SECONDS_WATCHED = 30;
const WRITERS = 8;

const { user } = kubeconfig.users[0];
const pem = (base64) => Buffer.from(base64, "base64");
const agent = new Agent({
  keepAlive: true,
  ca: pem(authority),
  cert: pem(user["client-certificate-data"]),
  key: pem(user["client-key-data"]),
});

function write(method, path, body) {
  const headers = { "Content-Type": method === "PATCH" ? "application/merge-patch+json" : "application/json" };
  return new Promise((resolve, reject) => {
    const answered = (response) =>
      response
        .resume()
        .on("end", response.statusCode < 300 ? resolve : () => reject(new Error(`${path}: ${response.statusCode}`)));
    request(server + path, { method, agent, headers }, answered)
      .on("error", reject)
      .end(JSON.stringify(body));
  });
}

const podsOf = (number) => `/api/v1/namespaces/team-${number % NAMESPACES}/pods`;

async function createPods(first) {
  for (let number = first; number < PODS; number += WRITERS) {
    const metadata = { name: `app-${number}-6d5f7b9c8d-x2x4z`, labels: { app: `app-${number % 1000}` } };
    const containers = [{ name: "main", image: "registry.example/team/app:1.0", ports: [{ containerPort: 8080 }] }];
    await write("POST", podsOf(number), { metadata, spec: { schedulerName: "none", containers } });
  }
}

for (let number = 0; number < NAMESPACES; number++) kubectl(`create namespace team-${number}`);
await Promise.all(Array.from({ length: WRITERS }, (_, first) => createPods(first)));
let changes = 0;
const changer = setInterval(() => {
  const number = (++changes * 7919) % PODS;
  write("PATCH", `${podsOf(number)}/app-${number}-6d5f7b9c8d-x2x4z/status`, {
    status: { reason: `Change${changes % 3}` },
  });
}, 1000 / CHANGES_PER_SECOND);

const browser = await startBrowser();
const page = await newPage(browser);
const devtools = await page.context().newCDPSession(page);
await devtools.send("Performance.enable");
const metric = async (name) =>
  (await devtools.send("Performance.getMetrics")).metrics.find((each) => each.name === name).value;
const timed = async (name, action) => {
  const began = performance.now();
  await action();
  console.log(`${name}: ${Math.round(performance.now() - began)} ms`);
};
const until = (text, selector) =>
  page.waitForFunction(([part, where]) => document.querySelector(where)?.textContent.includes(part), [text, selector]);

await timed("login to the overview's verdict", () => logIn(page).then(() => until("Nothing", ".troubles")));
console.log(`first load, compressed: ${Math.round((await loadedBytes(page)) / 1000)} KB`);
let peak = 0;
const sampler = setInterval(async () => {
  peak = Math.max(peak, await metric("JSHeapUsedSize"));
}, 200);
await timed("list of pods, from its URL to the first rows", () =>
  page.goto(`${server}/console/list/pods`, { waitUntil: "commit" }).then(() => until("app-", "tbody")),
);
await timed("then to all rows", () =>
  page.waitForFunction(() => document.querySelector("h1 span")?.textContent === "50,000"),
);
await timed("sort by status", () =>
  page
    .getByRole("button", { name: "Status" })
    .click()
    .then(() => until("Change", "tbody")),
);
const [busyBefore, changesBefore] = [await metric("TaskDuration"), changes];
await page.waitForTimeout(SECONDS_WATCHED * 1000);
const busy = ((await metric("TaskDuration")) - busyBefore) / SECONDS_WATCHED;
console.log(
  `with ${Math.round((changes - changesBefore) / SECONDS_WATCHED)} changes a second, the tab is busy for ${Math.round(100 * busy)} % of the time`,
);
await timed("search", () =>
  page
    .getByLabel("Search")
    .fill("app-49999-")
    .then(() => until("1 of 50,000", "h1")),
);
await timed("timeline, to its first entries", () =>
  page
    .getByRole("link", { name: "Timeline" })
    .click()
    .then(() => until("ago", ".timeline")),
);
clearInterval(sampler);
clearInterval(changer);
console.log(`the tab's heap: at most ${Math.round(peak / 1e6)} MB`);
await browser.close();
agent.destroy();
