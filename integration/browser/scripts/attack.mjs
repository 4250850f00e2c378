// An operator recovers from ransomware as docs/recover/attack.md says: on a desktop, on a phone, and without scripts.
import assert from "node:assert/strict";
import { desktop, Tab, withBrowser } from "./browser.mjs";
import { inspect, isFull, keepPicture, phone } from "./inspect.mjs";
import { ashlar, attack, awaitRefusal, checkRestored, checkUndone, start, until } from "./site.mjs";

const manyObjects = 10_000;
const stories = [
  { bucket: "locked", settings: ["--lock", "--retention", "compliance:30d"], objects: isFull ? manyObjects : 60, viewport: desktop, timezoneId: "America/New_York" },
  { bucket: "with-trash", settings: ["--trash", "7d"], objects: 60, viewport: phone, timezoneId: "Asia/Kathmandu" },
  { bucket: "restored", settings: ["--trash", "7d"], objects: 60, viewport: phone, timezoneId: "Asia/Kathmandu", restores: true },
  { bucket: "no-scripts", settings: ["--versioning", "enabled"], objects: 60, viewport: phone, timezoneId: "Europe/Berlin", javaScriptEnabled: false },
];

async function recover(tab, { bucket, settings, objects, restores, javaScriptEnabled = true }) {
  const look = async (step) => {
    if (javaScriptEnabled) await inspect(tab); // axe-core is a script
    await keepPicture(tab, `attack-${bucket}-${step}`);
  };
  const key = `<b>laptop</b>-of-${bucket}`;
  await ashlar("bucket", "create", bucket, ...settings);
  await ashlar("gc", "set", "--audit-rows", String(Math.max(20, objects / 10)));
  await attack(bucket, key, objects);

  await tab.go("/buckets");
  await tab.follow(tab.link(bucket));
  await tab.follow(tab.link("Changes"));
  const thief = tab.page.locator("main section").first();
  assert.equal(await thief.locator("h2").innerText(), `Key ${key}`);
  await thief.getByText(`delete: ${(objects / 2).toLocaleString("en-US")}`).waitFor();
  await thief.getByText("Revoke the key…").click();
  await look("changes");
  await tab.follow(tab.button("Revoke key", thief));
  await thief.getByText("revoked", { exact: true }).waitFor();
  await awaitRefusal();
  await look("revoked");

  await tab.follow(tab.link("Show the bucket just before this", thief));
  await tab.see("00001.jpg");
  await tab.page.goBack();
  if (objects < manyObjects) {
    await tab.follow(tab.link("Show in the audit log", thief));
    await look("audit");
    await tab.follow(tab.link("Show the bucket just before this").last());
    await tab.see("00001.jpg");
    await tab.go(`/buckets/${bucket}/changes`);
  }
  const confirm = async (button, job) => {
    await tab.page.getByLabel(/to confirm/).fill(bucket);
    await tab.follow(tab.button(button));
    await until(`the ${job} has ended`, async () => !(await ashlar("job", "list"))?.some(({ kind, state }) => kind === job && state === "running"));
  };
  if (restores) {
    await tab.follow(tab.link("Preview a restore to before this", thief));
    await tab.see(`${objects.toLocaleString("en-US")} to restore`);
    await look("preview");
    await confirm("Restore", "restore");
    await checkRestored();
    return;
  }
  await tab.follow(tab.link("Preview an undo from here", thief));
  await tab.see(`${objects.toLocaleString("en-US")} to restore`);
  await tab.page.getByLabel("Since").fill("2d");
  await tab.follow(tab.button("Preview again"));
  await tab.see(`${objects.toLocaleString("en-US")} to restore`);
  await tab.see("1 to delete");
  await look("undo");
  await confirm("Undo", "undo");
  await checkUndone();
  await tab.go(`/buckets/${bucket}/object?name=RANSOM.txt`);
  await tab.see(key);
  await look("senders");
}

await withBrowser(async (browser) => {
  const { console: origin } = await start("host1", "disk");
  const first = await Tab.open(browser, origin);
  await first.signInByLink((await ashlar("console", "link", origin)).link);
  const storageState = await first.page.context().storageState();
  await first.page.close();
  for (const story of stories) {
    const { viewport, timezoneId, javaScriptEnabled } = story;
    const tab = await Tab.open(browser, origin, { viewport, timezoneId, javaScriptEnabled, storageState });
    await recover(tab, story);
    await tab.page.close();
  }
});
