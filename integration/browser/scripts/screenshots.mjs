// The pictures of the README and the manual. The files are made up; all that the pages say of them is real.
import { randomBytes } from "node:crypto";
import { mkdirSync, writeFileSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { Tab, withBrowser } from "./browser.mjs";
import { ashlar, join, makePublic, repeatDuring, start, until } from "./site.mjs";

const disks = ["disk1=2GiB", "disk2=2GiB"];

function write(path, content) {
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, content);
  return resolve(path);
}

const range = (n) => Array.from({ length: n }, (_, i) => i + 1);
const pad = (n) => String(n).padStart(2, "0");
const logOf = (day) => range(9000).map((i) => `${day}T12:00:${pad(i % 60)}Z GET /api/orders/${(i * 7919) % 10007} 200 ${i % 97}ms\n`).join("");
const configOf = (replicas) =>
  `service: shop\nreplicas: ${replicas}\n\ndatabase:\n  host: db.example.com\n  pool: 20\n\nuploads:\n  endpoint: https://s3.example.com\n  bucket: uploads\n`;

async function fill() {
  await ashlar("cluster", "recovery-key");
  await ashlar("bucket", "create", "backups", "--lock", "--quota", "500MiB");
  await ashlar("bucket", "create", "logs", "--quota", "100MiB");
  await ashlar("bucket", "create", "releases", "--versioning", "enabled", "--trash", "7d");
  // Each dump begins as the one before it, so most of its blocks are stored already.
  const database = randomBytes(48e6);
  for (const day of range(5)) write(`backups/postgres/shop-03-${pad(day)}.dump`, database.subarray(0, 38e6 + day * 2e6));
  for (const day of range(28)) write(`logs/web/access-02-${pad(day)}.log`, logOf(`2026-02-${pad(day)}`));
  for (const folder of ["nightly", "v2.3.1", "v2.4.0"]) write(`releases/${folder}/shop-linux-amd64.tar.gz`, randomBytes(3e6));
  write("releases/CHANGELOG.txt", "Faster checkout.\n".repeat(900));
  write("releases/shop-linux-amd64.tar.gz", randomBytes(18e6));
  write("releases/shop-linux-arm64.tar.gz", randomBytes(16e6));
  for (const bucket of ["backups", "logs", "releases"]) await ashlar("cp", "-r", resolve(bucket), `${bucket}/`);
  for (const replicas of [2, 3, 5]) await ashlar("put", write("config.yaml", configOf(replicas)), "releases/config.yaml", "--tag", "stage=production");
  await ashlar("key", "create", "--name", "nightly-backup", "--allow", "write,list:backups");
  await ashlar("key", "create", "--save", resolve("build.key"), "--name", "build-server", "--allow", "all:releases", "--expires", "90d");
  await ashlar("key", "create", "--name", "log-shipper", "--allow", "write:logs/web/");
  await makePublic("releases");
}

await withBrowser(async (browser) => {
  const { console: origin, endpoint } = await start("host1", ...disks);
  for (const machine of ["host2", "host3"]) await join(machine, ...disks);
  await fill();
  const tab = await Tab.open(browser, origin);
  await tab.signInByLink((await ashlar("console", "link", origin)).link);

  async function take(name, address, height, colorScheme = "light") {
    await tab.page.emulateMedia({ colorScheme });
    await tab.page.setViewportSize({ width: 1200, height });
    await tab.go(address);
    await tab.page.screenshot({ path: resolve(process.env.OUT, `console-${name}.png`), animations: "disabled" });
  }

  // It ends above the charts, which would need an hour of requests.
  await take("overview", "/", 380);
  await take("objects", "/buckets/releases", 720);
  await take("versions", "/buckets/releases/object?name=config.yaml", 925, "dark");
  await take("keys", "/keys", 570);
  await take("cluster", "/cluster", 710);

  const { url } = await ashlar("share", "releases/CHANGELOG.txt", "--gateway", endpoint, "--use-key", resolve("build.key"));
  const urls = [...range(10).map(() => url), `${endpoint}/backups/`];
  const send = () => Promise.all(urls.map(async (url) => (await fetch(url)).arrayBuffer()));
  await repeatDuring(send, async () => {
    await until("top shows the load", async () => (await ashlar("top", "--once")).total.requests_per_second > 15);
    await take("load", "/load", 690);
  });
});
