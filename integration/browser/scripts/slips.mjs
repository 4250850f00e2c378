// Small faults that only a browser shows: stale dialogs, a phone's width, the names of downloads, and the reader's zone.
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { resolve } from "node:path";
import { desktop, Tab, withBrowser } from "./browser.mjs";
import { inspect, keepPicture, phone } from "./inspect.mjs";
import { ashlar, start } from "./site.mjs";

async function put(...names) {
  writeFileSync("content", "text");
  for (const name of names) await ashlar("put", resolve("content"), name);
}

const cancel = (tab) => tab.button("Cancel", tab.dialog).click();

async function reopenRestore(tab) {
  await put("kept/a", "kept/a", "kept/a");
  await tab.go("/buckets/kept/object", { name: "a" });
  await tab.follow(tab.page.locator("#versions td.main a").nth(1));
  await tab.button("Restore", tab.page.locator("#versions")).last().click();
  assert.match(await tab.dialog.locator(".subject").innerText(), /version/);
  await cancel(tab);
  await tab.button("Restore", tab.page.locator(".object-head")).click();
  assert.equal(await tab.dialog.locator(".subject").innerText(), "a");
}

async function reopenUndelete(tab) {
  await put("docs/twice", "docs/twice", "docs/twice");
  await tab.go("/buckets/docs/trash");
  await tab.button("Restore").first().click();
  await tab.dialog.getByLabel("Replace the object").check();
  await cancel(tab);
  await tab.button("Restore").last().click();
  assert.equal(await tab.dialog.getByLabel("Replace the object").isChecked(), false);
}

async function useAPhone(tab) {
  await put("docs/old/a");
  await tab.page.setViewportSize(phone);
  for (const [picture, path, rows] of [["trash", "/buckets/docs/trash", 2], ["versions", "/buckets/kept?versions=1", 3]]) {
    await tab.go(path);
    assert.equal(await tab.page.locator("tbody [data-date]").filter({ visible: true }).count(), rows);
    await inspect(tab);
    await keepPicture(tab, `phone-${picture}`);
  }
  await tab.go("/buckets/docs", { prefix: "old/" });
  await tab.page.getByLabel("More actions").click();
  await keepPicture(tab, "phone-menu");
  await tab.button("Rename this folder…").click();
  assert.equal(await tab.dialog.getByLabel("New name").inputValue(), "old/");
  await tab.dialog.getByLabel("New name").fill("new/");
  await tab.follow(tab.button("Rename", tab.dialog));
  await tab.link("new/").waitFor();
  await tab.page.setViewportSize(desktop);
}

async function downloadOddNames(tab) {
  for (const name of ["a%20b.txt", "a+b é.txt"]) {
    await put(`docs/${name}`);
    await tab.go("/buckets/docs/object", { name });
    const [download] = await Promise.all([tab.page.waitForEvent("download"), tab.link("Download").click()]);
    assert.equal(download.suggestedFilename(), name);
  }
}

async function skipAll(tab) {
  await put("docs/up/1", "docs/up/2");
  await tab.page.setViewportSize(phone);
  await tab.go("/buckets/docs", { prefix: "up/" });
  await tab.chooseFiles(["1", "2", "3"].map((name) => ({ name, mimeType: "text/plain", buffer: Buffer.from("longer text") })));
  await tab.see("Replace 2 files?");
  await keepPicture(tab, "phone-skip");
  await tab.button("Skip all").click();
  await tab.see("Uploaded 1 file");
  assert.equal((await ashlar("stat", "docs/up/2")).size, 4);
  await tab.page.setViewportSize(desktop);
}

async function deleteResults(tab) {
  await tab.go("/buckets/docs", { name: "up/" });
  await tab.page.getByLabel("Select up/1").check();
  await tab.page.getByRole("button", { name: /^Delete 1 selected/ }).click();
  await tab.see("Delete this from docs?");
  await tab.follow(tab.button("Delete"));
  assert.deepEqual(await tab.page.locator("a.entry").allInnerTexts(), ["up/2", "up/3"]);
}

async function filterUntilADate(tab) {
  await tab.go("/audit");
  await tab.page.getByLabel("Until").fill(await tab.page.evaluate(() => new Date().toLocaleDateString("sv")));
  await tab.follow(tab.button("Filter"));
  await tab.see("docs/up/1");
  await keepPicture(tab, "audit");
}

async function rotateTwice(tab) {
  const { id } = await ashlar("key", "create", "--name", "backup", "--allow", "all:docs");
  await ashlar("key", "rotate", id, "--keep-old", "7d");
  await tab.page.setViewportSize(phone);
  await tab.go("/keys/view", { id });
  await tab.button("Rotate").click();
  await inspect(tab);
  await keepPicture(tab, "phone-rotate");
  await tab.dialog.getByLabel("End the secret from before").check();
  await tab.button("Rotate secret").click();
  await tab.see("Copy the secret now");
}

await withBrowser(async (browser) => {
  const { console: origin } = await start("host1", "disk");
  await ashlar("bucket", "create", "docs", "--trash", "7d");
  await ashlar("bucket", "create", "kept", "--versioning", "enabled");
  const tab = await Tab.open(browser, origin, { timezoneId: "Asia/Tokyo" });
  await tab.signInByLink((await ashlar("console", "link", origin)).link);
  for (const step of [reopenRestore, reopenUndelete, useAPhone, downloadOddNames, skipAll, deleteResults, filterUntilADate, rotateTwice]) await step(tab);
});
