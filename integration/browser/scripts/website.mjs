// A site from MkDocs is deployed twice and rolled back, beside a console.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { resolve } from "node:path";
import { Tab, withBrowser } from "./browser.mjs";
import { ashlar, start } from "./site.mjs";

async function upload(edition) {
  mkdirSync("docs", { recursive: true });
  writeFileSync("mkdocs.yml", "site_name: Quarry\ntheme: {name: mkdocs, highlightjs: false}\n");
  writeFileSync("docs/index.md", `# Edition ${edition}\n\nRead [how to cut](guide.md).\n`);
  writeFileSync("docs/guide.md", "# Cutting\n\nSandstone splits along its bed.\n");
  execFileSync("mkdocs", ["build", "--quiet"], { stdio: ["ignore", 2, 2] });
  await ashlar("sync", resolve("site"), "ashlar://manual");
}

await withBrowser(async (browser) => {
  const started = await start("first", "disk", "--allow-public", "--website-listen", "127.0.0.1:0", "--website-domain", "sites.test");
  writeFileSync("policy.json", JSON.stringify({
    Version: "2012-10-17", Statement: [{ Effect: "Allow", Principal: "*", Action: "s3:GetObject", Resource: "arn:aws:s3:::manual/*" }],
  }));
  await ashlar("bucket", "create", "manual", "--website", "index=index.html,error=404.html", "--policy", resolve("policy.json"));
  await upload(1);
  await ashlar("website", "publish", "manual");

  const origin = started.websites.replace("BUCKET", "manual");
  const tab = await Tab.open(browser, origin);
  const { page } = tab;
  const wantEdition = async (edition) => {
    await tab.go("/guide/");
    await tab.follow(tab.link("Quarry")); // unlike a reload, a link may use the cache
    assert.equal(await page.locator("h1").innerText(), `Edition ${edition}`);
  };
  await wantEdition(1);
  assert.equal(await page.locator(".navbar").evaluate((bar) => getComputedStyle(bar).position), "sticky", "the style sheets apply");

  // The search runs in a worker, which fetches its index.
  await page.getByRole("link", { name: "Search" }).click();
  const query = page.locator("#mkdocs-search-query");
  await page.waitForFunction(() => typeof min_search_length !== "undefined");
  await query.pressSequentially("sandstone");
  await tab.follow(page.locator("#mkdocs-search-results").getByRole("link", { name: "Cutting" }).first());
  assert.equal(await page.locator("h1").innerText(), "Cutting");

  await tab.go("/guide");
  assert.equal(page.url(), `${origin}/guide/`);
  await tab.expectRefusal(404, () => tab.go("/no/such/page"));
  await page.getByText("Page not found").waitFor();

  await upload(2);
  await wantEdition(1);
  await ashlar("website", "publish", "manual");
  await wantEdition(2);
  await ashlar("website", "rollback", "manual");
  await wantEdition(1);
  await ashlar("website", "publish", "manual", "--live");
  await wantEdition(2);
  await ashlar("website", "rollback", "manual");
  await wantEdition(1);

  // Cookies ignore ports, so neither serves a host name of the other.
  const other = await browser.newPage();
  const status = async (host, port) => (await other.goto(`https://${new URL(host).hostname}:${new URL(port).port}/`)).status();
  assert.equal(await status(started.console, origin), 404);
  assert.equal(await status(origin, started.console), 403);
});
