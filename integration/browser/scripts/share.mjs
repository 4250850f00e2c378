// The console and S3 stand behind a reverse proxy, as the manual describes it. A stranger opens shared links.
import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { request } from "node:http";
import { createServer } from "node:https";
import { Tab, withBrowser } from "./browser.mjs";
import { keepPicture } from "./inspect.mjs";
import { ashlar, kill, start, until } from "./site.mjs";

// startProxy terminates TLS at host. It forwards to the URL in its field target, in plain HTTP.
async function startProxy(host) {
  const pem = readFileSync(process.env.NODE_EXTRA_CA_CERTS);
  const proxy = {};
  const server = createServer({ cert: pem, key: pem }, (incoming, outgoing) => {
    const { hostname, port } = new URL(proxy.target);
    const headers = { ...incoming.headers, "x-forwarded-for": "192.0.2.7", "x-forwarded-proto": "https" };
    const forwarded = request({ hostname, port, path: incoming.url, method: incoming.method, headers }, (response) => {
      response.pipe(outgoing.writeHead(response.statusCode, response.headers));
    });
    incoming.pipe(forwarded.on("error", () => outgoing.destroy()));
  });
  await once(server.listen(0, host), "listening");
  return Object.assign(proxy, { origin: `https://${host}:${server.address().port}` });
}

const name = "minutes 100%.txt";

// The dialog offers 15 minutes at least, so a shorter period is put into it.
async function share(tab, period) {
  await tab.go("/buckets/docs/object", { name });
  await tab.button("Share").click();
  await tab.dialog.getByLabel("Valid for").evaluate((select, value) => (select.selectedOptions[0].value = value), period);
  await tab.button("Create URL", tab.dialog).click();
  return tab.page.locator("#shared pre").textContent();
}

await withBrowser(async (browser) => {
  const [front, s3] = [await startProxy("127.0.0.1"), await startProxy("127.0.0.2")];
  // Without the public URLs, the server prints the addresses of its listeners.
  const line = ["host1", "disk", "--trusted-proxies", "127.0.0.1"];
  const started = await start(...line);
  [front.target, s3.target] = [started.console, started.endpoint];
  await ashlar("bucket", "create", "docs");
  await kill("host1");
  await start(...line, "--console-url", front.origin, "--s3-url", s3.origin);

  const operator = await Tab.open(browser, front.origin);
  await operator.signInByLink((await ashlar("console", "link", front.origin)).link);
  await operator.go("/buckets/docs");
  await operator.chooseFiles({ name, mimeType: "text/plain", buffer: Buffer.from("agreed") });
  await operator.see("Uploaded 1 file");

  const owner = await Tab.open(browser, front.origin);
  await owner.go("/buckets");
  await owner.enterKey(started.access_key, `${started.secret_key} `);
  await owner.follow(owner.button("Sign in"));

  const stranger = await (await browser.newContext()).newPage();
  const open = async (url) => (await stranger.goto(url)).status();
  const shortLived = [];
  for (const [tab, advice] of [[operator, "revoke the key"], [owner, "rename the object"]]) {
    shortLived.push(await share(tab, "15s"));
    const url = await share(tab, "1h");
    await tab.see(advice);
    assert.equal(new URL(url).origin, s3.origin);
    assert.equal(await open(url), 200);
    assert.equal(await stranger.locator("body").innerText(), "agreed");
  }
  await keepPicture(owner, "shared");
  for (const url of shortLived) await until("the link has expired", async () => (await open(url)) === 403);

  const lasting = await share(owner, "1h");
  assert.equal(await open(lasting), 200);
  await ashlar("mv", `docs/${name}`, "docs/renamed.txt");
  assert.equal((await fetch(lasting)).status, 404); // The browser may answer from its cache.
});
