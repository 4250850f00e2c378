// An operator previews and restores a bucket of 100,000 objects, and meets a quota and a lock. Then a folder is renamed.
import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { resolve } from "node:path";
import { Tab, withBrowser } from "./browser.mjs";
import { inspect, keepPicture } from "./inspect.mjs";
import { ashlar, start, until } from "./site.mjs";

const copy = (from, to) => ashlar("cp", "-r", `ashlar://${from}`, `ashlar://${to}`);
const countFolders = async () =>
  Object.fromEntries((await ashlar("du", "--depth", "1", "photos")).folders.map(({ prefix, objects }) => [prefix, objects]));
const awaitJobs = () => until("the jobs have ended", async () => !(await ashlar("job", "list"))?.some(({ state }) => state === "running"));

// At the snapshot, kept/ has 90,000 objects and lost/ 10,000. Afterwards, lost/ is gone and new/ has 20,000.
async function fillAndDamage() {
  mkdirSync("seed");
  for (let i = 0; i < 1000; i++) writeFileSync(`seed/${i}`, String(i));
  await ashlar("cp", "-r", resolve("seed"), "ashlar://seed/");
  await ashlar("bucket", "create", "photos", "--lock");
  for (let i = 0; i < 10; i++) await copy("seed/", `photos/lost/${i}/`);
  for (let i = 0; i < 9; i++) await copy("photos/lost/", `photos/kept/${i}/`);
  await ashlar("lock", "photos/lost/9/999", "--legal-hold", "on");
  await ashlar("snapshot", "create", "photos", "monday");
  for (let i = 0; i < 2; i++) await copy("photos/lost/", `photos/new/${i}/`);
  await ashlar("rm", "-r", "photos/lost/");
}

async function awaitCounts(tab, counts) {
  await tab.page.locator("#counting").waitFor({ state: "detached" });
  assert.deepEqual(await tab.page.locator("#counts span").allInnerTexts(), counts);
  await tab.see("The legal hold of 1 object stays on the old versions");
}

async function meetQuota(tab) {
  await ashlar("bucket", "set", "photos", "--quota-objects", "129999");
  await tab.go("/buckets/photos/restore", { at: "monday" });
  await tab.see("So far:");
  assert.ok(await tab.button("Restore").isDisabled(), "Restore is enabled while the preview counts");
  await awaitCounts(tab, ["10,000 to restore", "20,000 to delete", "90,000 unchanged"]);
  assert.ok(await tab.button("Restore").isEnabled(), "the quota refuses an operator's restore");
  await inspect(tab);
  await keepPicture(tab, "restore");
}

async function restore(tab) {
  await tab.follow(tab.page.getByLabel("Keep new objects"));
  await awaitCounts(tab, ["10,000 to restore", "0 to delete", "90,000 unchanged"]);
  await tab.follow(tab.page.getByLabel("Keep new objects"));
  await tab.page.getByLabel(/to confirm/).fill("photos"); // The updates of the page must keep it.
  await awaitCounts(tab, ["10,000 to restore", "20,000 to delete", "90,000 unchanged"]);
  await tab.follow(tab.button("Restore"));
  await awaitJobs();
  assert.deepEqual(await countFolders(), { "kept/": 90_000, "lost/": 10_000 });
}

async function mergeFolders(tab) {
  await tab.go("/buckets/photos", { prefix: "lost/" });
  await tab.button("Rename 0/").click();
  await tab.dialog.getByLabel("New name").fill("kept/");
  await tab.dialog.getByLabel("Merge folders").check();
  await tab.expectRefusal(403, () => tab.button("Rename", tab.dialog).click());
  await tab.dialog.getByText("--quota-objects 131000").waitFor();
  await inspect(tab);
  await ashlar("bucket", "set", "photos", "--quota-objects", "131000");
  await tab.follow(tab.button("Rename", tab.dialog));
  await awaitJobs();
  assert.deepEqual(await countFolders(), { "kept/": 91_000, "lost/": 9_000 });
}

await withBrowser(async (browser) => {
  const { console: origin } = await start("host1", "disk");
  await fillAndDamage();
  const tab = await Tab.open(browser, origin);
  await tab.signInByLink((await ashlar("console", "link", origin)).link);
  for (const step of [meetQuota, restore, mergeFolders]) await step(tab);
});
