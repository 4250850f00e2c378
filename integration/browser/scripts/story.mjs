// An operator's first day with the console. The full way has a large upload, a drain, all dialogs and a limit on time.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { desktop, Tab, withBrowser } from "./browser.mjs";
import { findSerious, inspect, inspectDialogs, inspectLinked, isFull, keepPicture, phone } from "./inspect.mjs";
import { ashlar, join, kill, makePublic, repeatDuring, start } from "./site.mjs";

// Also the small upload has two parts.
const film = randomBytes(isFull ? 200e6 : 9e6);
// The last machine is killed. It has no vote, so no election makes a page fail.
const others = isFull ? ["host2", "host3", "host4"] : ["host2"];
const victim = others.at(-1);
const noticeLimit = 10_000;

const findVictim = async () => (await ashlar("node", "list")).find(({ zone }) => zone === victim);
const file = (name, text, mimeType = "text/plain") => ({ name, mimeType, buffer: Buffer.from(text) });

// The short way inspects each kind of page, and the full way also its other states, its dialogs and its width on a phone.
const inspectState = async (tab) => isFull && inspect(tab);

async function inspectPage(tab) {
  await inspect(tab);
  if (isFull) await inspectDialogs(tab);
}

async function seePreview(tab, text) {
  assert.equal(await tab.page.locator(".preview pre").textContent(), text);
}

async function signIn({ tab, origin }) {
  await tab.go("/buckets");
  await tab.enterKey("nobody", "a wrong secret");
  await tab.expectRefusal(403, () => tab.button("Sign in").click());
  await tab.page.getByRole("alert").waitFor();
  await inspect(tab);
  await tab.page.goto("about:blank");
  await tab.signInByLink((await ashlar("console", "link", origin)).link);
  await tab.see("What the cluster survives");
  await inspect(tab);
  const cookies = await tab.page.context().cookies();
  assert.deepEqual(cookies.map(({ httpOnly, secure }) => ({ httpOnly, secure })), [{ httpOnly: true, secure: true }]);
}

async function createBucket({ tab }) {
  await tab.follow(tab.link("Buckets"));
  await tab.see("No buckets yet");
  await tab.button("Create bucket").click();
  await tab.dialog.getByLabel(/^Name/).fill("media");
  await tab.dialog.getByLabel("Versioning").check();
  await tab.dialog.getByLabel("Trash").check();
  await inspectState(tab);
  await tab.follow(tab.button("Create bucket", tab.dialog));
  await tab.see("No objects here yet");
}

async function createKey({ browser, tab, origin }) {
  await ashlar("bucket", "create", "private");
  await tab.follow(tab.link("Keys"));
  await inspect(tab);
  await tab.button("Create key").click();
  await tab.dialog.getByLabel("Name", { exact: true }).fill("editor");
  await tab.dialog.getByLabel("Bucket", { exact: true }).fill("media");
  await inspectState(tab);
  await tab.button("Create key", tab.dialog).click();
  const id = await tab.page.locator("#key-id pre").textContent();
  const secret = await tab.page.locator("#key-secret pre").textContent();
  await inspect(tab);
  await tab.follow(tab.link("Done"));
  await inspectPage(tab);

  const editor = await Tab.open(browser, origin);
  await editor.go("/buckets");
  await editor.enterKey(id, secret);
  await editor.follow(editor.button("Sign in"));
  assert.deepEqual(await editor.page.locator("a.entry").allInnerTexts(), ["media"]);
  await editor.expectRefusal(403, () => editor.go("/keys"));
  await inspectState(editor);
  await editor.page.locator("header summary").click();
  await editor.follow(editor.button("Sign out"));
  await editor.go("/buckets");
  await editor.button("Sign in").waitFor();
  await editor.page.context().close();
}

async function addMachines() {
  for (const machine of others) await join(machine, "disk");
}

async function upload({ tab }) {
  writeFileSync("film.bin", film);
  await tab.go("/buckets/media");
  await tab.chooseFiles("film.bin");
  await tab.see("Uploaded 1 file");
  await tab.link("film.bin").waitFor();
}

async function overwrite({ tab }) {
  await tab.chooseFiles(file("film.bin", "the wrong file"));
  await tab.see("Replace 1 file?");
  await inspectState(tab);
  await tab.button("Replace").click();
  await tab.see("Uploaded 1 file");
  await tab.page.locator("#objects").getByText("14 B").waitFor(); // the update replaces the row, and would swallow a click
  await tab.follow(tab.link("film.bin"));
  await seePreview(tab, "the wrong file");
}

async function restoreOldVersion({ tab }) {
  await tab.button("Restore", tab.page.locator("#versions")).click();
  await tab.follow(tab.button("Restore", tab.dialog));
  await tab.see(`${film.length.toLocaleString("en")} bytes`);
  assert.equal(await tab.page.locator("#versions tbody tr").count(), 3);
}

let sharedURL;

async function share({ tab }) {
  await tab.button("Share").click();
  await tab.button("Create URL", tab.dialog).click();
  const url = await tab.page.locator("#shared pre").textContent();
  await inspectPage(tab);
  const response = await fetch(url);
  assert.equal(response.status, 200);
  assert.ok(film.equals(Buffer.from(await response.arrayBuffer())), "the URL gives other bytes than were uploaded");
  assert.equal((await fetch(url.split("?")[0])).status, 403);
  sharedURL = url;
}

async function useOddNames({ tab }) {
  const names = [`<script>alert(1)<\\script>"'><img src=x onerror=alert(2)>&amp;`, "W".repeat(1024), "שלום עולם مرحبا.txt", "a\u202Etxt.exe"];
  await tab.go("/buckets/media");
  await tab.chooseFiles(["<script>", ...names].map((name, i) => file(name, `content ${i - 1}`)));
  await tab.see("Uploaded 5 files");
  await tab.link("<script>").waitFor();
  await inspectPage(tab);
  for (const [i, name] of names.entries()) {
    // A character that turns the text around is made visible.
    const shown = name.includes("\u202E") ? /^a[^\u202E]+txt\.exe$/ : name;
    await tab.go("/buckets/media");
    await tab.follow(tab.link(shown));
    assert.equal(new URL(tab.page.url()).searchParams.get("name"), name);
    await tab.page.getByRole("heading", { name: shown, exact: true }).waitFor();
    assert.equal(String(await tab.download(() => tab.link("Download").click())), `content ${i}`);
    await inspectState(tab);
  }
  await tab.go("/buckets/media/object", { name: names[1] });
  await tab.button("Delete").click();
  await inspect(tab);
  await tab.follow(tab.button("Delete", tab.dialog));
  await tab.go("/buckets/media");
  await tab.link("<script>").waitFor();
  assert.equal(await tab.link(names[1]).count(), 0);
}

async function openStoredPages({ browser, tab }) {
  const script = `<script>console.error("a stored script has run"); window.hasRun = true</script>`;
  const html = `<!doctype html><title>Stored</title>${script}`;
  const svg = `<svg xmlns="http://www.w3.org/2000/svg" width="90" height="90">${script}<circle r="40"/></svg>`;
  const files = [file("page.html", html, "text/html"), file("image.svg", svg, "image/svg+xml")];
  await tab.chooseFiles(files);
  await tab.see("Uploaded 2 files");
  await tab.go("/buckets/media/object", { name: "page.html" });
  await seePreview(tab, html);
  await tab.go("/buckets/media/object", { name: "image.svg" });
  assert.equal(await tab.page.locator(".preview img").evaluate((image) => image.naturalWidth), 90);

  const unguarded = await browser.newPage();
  for (const { name, mimeType, buffer } of files) {
    await unguarded.goto(`data:${mimeType};base64,${buffer.toString("base64")}`, { timeout: 0 });
    assert.ok(await unguarded.evaluate("window.hasRun"), `${name} would not run anywhere`);
    // Somebody follows a link to the bytes.
    const open = () => tab.page.evaluate((address) => location.assign(address), `/buckets/media/content?name=${name}`);
    assert.deepEqual(await tab.download(open), buffer);
  }
  // A check that finds nothing must be able to find something.
  await unguarded.goto(`data:text/html,<p style="color: silver">Pale</p>`, { timeout: 0 });
  assert.match(String(await findSerious(unguarded)), /color-contrast/);
  await unguarded.close();
}

// unzip uses another implementation than the one that has written the file. It returns the names.
function unzip(bytes, folder) {
  writeFileSync(`${folder}.zip`, bytes);
  execFileSync("python3", ["-m", "zipfile", "--extract", `${folder}.zip`, folder]);
  return readdirSync(folder).sort();
}

async function sortAndDownloadZip({ tab }) {
  await tab.go("/buckets/media");
  await tab.follow(tab.link("Size"));
  const names = await tab.page.locator("a.entry").allInnerTexts();
  assert.deepEqual(names.slice(0, 3), ["film.bin", "image.svg", "page.html"]);
  for (const name of ["page.html", "<script>"]) await tab.page.getByLabel(`Select ${name}`, { exact: true }).check();
  await inspectState(tab);
  const selected = await tab.download(() => tab.button("Download 2 selected").click());
  assert.deepEqual(unzip(selected, "selected"), ["%3Cscript%3E", "ashlar-renamed.txt", "page.html"]);
  assert.equal(unzip(await tab.download(() => tab.button("Download as zip").click()), "all").length, names.length + 1);
  assert.ok(film.equals(readFileSync("all/film.bin")), "the zip file has other bytes than were uploaded");
  await tab.button("Delete 2 selected…").click();
  await tab.page.locator("ul.names").getByText("page.html").waitFor();
}

async function limitAClient({ tab }) {
  const key = new URL(sharedURL).searchParams.get("X-Amz-Credential").split("/")[0];
  const send = async () => {
    // The key sends the most, so that its row does not move during a click.
    for (let i = 0; i < 2; i++) await (await fetch(sharedURL, { headers: { Range: "bytes=0-9" } })).arrayBuffer();
    await (await fetch(new URL("/media/<img src=x>", sharedURL))).arrayBuffer();
  };
  await repeatDuring(send, async () => {
    await tab.go("/load/errors");
    await tab.see("media/<img src=x>");
    await inspect(tab);
    await tab.follow(tab.link("Top"));
    await tab.see(key);
    await inspect(tab);
    await tab.follow(tab.link(`Limit ${key}`));
  });
  await tab.page.getByLabel(/^Requests per second/).fill("25");
  await tab.follow(tab.button("Save"));
  await tab.see("25/s");
  await inspectPage(tab);
  await tab.follow(tab.link("Quotas"));
  await tab.follow(tab.link("Edit the limits of ashlar"));
  await tab.page.getByLabel(/^Size quota/).fill("20GiB");
  await inspect(tab);
  await tab.follow(tab.button("Save"));
  await tab.see("of 20 GiB");
  await inspectPage(tab);
}

async function lookAtThePast({ tab }) {
  await tab.go("/buckets/media/snapshots");
  await tab.button("Take snapshot").click();
  await tab.dialog.getByLabel(/^Name/).fill("monday");
  await tab.follow(tab.button("Take snapshot", tab.dialog));
  await inspectPage(tab);
  await tab.follow(tab.link("monday"));
  await tab.see("You see the bucket as of");
  await inspectState(tab);
}

async function pasteATime({ browser, tab: { page }, origin }) {
  const tab = await Tab.open(browser, origin, { timezoneId: "America/New_York", storageState: await page.context().storageState() });
  await tab.go("/buckets/media/snapshots");
  const date = tab.page.locator("[data-date]").first();
  const shown = await date.textContent();
  assert.match(shown, /-0[45]:00$/);
  assert.equal(Date.parse(shown), Math.floor((await date.getAttribute("data-date")) / 1000) * 1000);

  const field = tab.page.getByLabel("Date and time");
  const type = async (text) => {
    await field.fill(text);
    await field.blur();
    return field.evaluate((input) => input.validationMessage || input.value);
  };
  assert.match(await type("2025-11-02 01:30"), /2025-11-02 01:30:00-04:00 or 2025-11-02 01:30:00-05:00/);
  assert.match(await type("2025-03-09 02:30"), /clocks were changed/);
  assert.equal(await type("2025-07-01"), "2025-07-01 00:00:00-04:00");

  await tab.go("/buckets/media", { at: "1s" });
  const [, wall, offset] = (await tab.page.locator("[data-date]").first().textContent()).match(/^(.*)(-\d\d:00)$/);
  for (const pasted of [wall + offset, wall]) {
    await tab.go("/buckets/media/snapshots");
    await field.fill(pasted);
    await Promise.all([tab.page.waitForEvent("load"), field.press("Enter")]);
    await tab.see(wall + offset);
  }
  await tab.page.context().close();
}

// inspectOnPhone also checks the page at the width of a phone, where the chapter then continues.
async function inspectOnPhone(tab, name) {
  await tab.page.setViewportSize(desktop);
  await inspect(tab);
  await keepPicture(tab, `${name}-desktop`);
  await tab.page.setViewportSize(phone);
  await inspect(tab);
  await keepPicture(tab, `${name}-phone`);
}

async function findWhatTakesTheSpace({ tab }) {
  // One folder has more objects than the first response counts.
  const files = { "index.txt": 10, "raw/2026/a.bin": 90_000, "raw/2025/a.bin": 30_000, [`${"W".repeat(200)}/a.bin`]: 5000 };
  for (let i = 0; i < 1001; i++) files[`cache/${i}`] = 1;
  for (const [name, size] of Object.entries(files)) {
    mkdirSync(dirname(`photos/${name}`), { recursive: true });
    writeFileSync(`photos/${name}`, randomBytes(size));
  }
  await ashlar("bucket", "create", "photos", "--quota", "10GB");
  await ashlar("cp", "-r", resolve("photos"), "photos/");
  const entries = () => tab.page.locator("a.entry").allInnerTexts();
  await tab.page.setViewportSize(phone);
  await tab.go("/buckets");
  await tab.follow(tab.link("Size"));
  assert.deepEqual(await entries(), ["media", "photos", "private"]);
  await tab.follow(tab.link("Objects"));
  assert.deepEqual(await entries(), ["photos", "media", "private"]);
  await inspectOnPhone(tab, "buckets");
  await tab.follow(tab.link("photos"));
  await tab.follow(tab.link("Sizes"));
  await tab.see("123 KiB in 1,005 current objects");
  await tab.page.locator("#sizes:not([data-live])").waitFor();
  const { folders } = await ashlar("du", "--depth", "1", "photos");
  assert.deepEqual(await entries(), [...folders.map(({ prefix }) => prefix), "Objects in no folder"]);
  await inspectOnPhone(tab, "sizes");
  await tab.follow(tab.link("raw/"));
  assert.deepEqual(await entries(), ["2026/", "2025/"]);
}

async function openToTheWeb({ tab, endpoint }) {
  await tab.follow(tab.link("Settings"));
  assert.equal(await tab.page.locator("#access pre").textContent(), endpoint);
  const download = (name) => fetch(`${endpoint}/photos/${name}`, { headers: { Origin: "https://app.example.com" } });
  assert.equal((await download("raw/2025/a.bin")).status, 403);
  await tab.button("Change: Public reading").click();
  await tab.dialog.getByLabel("Some folders").check();
  await tab.dialog.getByLabel(/^Folders/).fill("raw/2025");
  await inspectOnPhone(tab, "public");
  await tab.follow(tab.button("Save", tab.dialog));
  await tab.follow(tab.link("Add rule for CORS"));
  await tab.page.getByLabel(/^Origins/).fill("app.example.com");
  await tab.expectRefusal(400, () => tab.button("Save rule").click());
  await tab.see("must look like https://app.example.com");
  await tab.page.getByLabel(/^Origins/).fill("https://app.example.com/");
  await inspectOnPhone(tab, "cors");
  await tab.follow(tab.button("Save rule"));
  await inspectOnPhone(tab, "settings");
  const response = await download("raw/2025/a.bin");
  assert.deepEqual([response.status, response.headers.get("Access-Control-Allow-Origin")], [200, "https://app.example.com"]);
  assert.equal((await download("raw/2026/a.bin")).status, 403);

  await tab.button("Remove the rule for https://app.example.com").click();
  await tab.follow(tab.button("Remove rule", tab.dialog));
  await tab.see("The bucket has no rules");
  await tab.button("Change: Public reading").click();
  await tab.dialog.getByLabel(/^\s*Off/).check();
  await tab.follow(tab.button("Save", tab.dialog));
  assert.equal((await download("raw/2025/a.bin")).status, 403);
  await tab.page.setViewportSize(desktop);
}

async function beginWithTheFirstKey({ browser, origin, firstKey }) {
  const tab = await Tab.open(browser, origin);
  await tab.go("/");
  await tab.enterKey(firstKey.id, firstKey.secret);
  await tab.follow(tab.button("Sign in"));
  await inspectOnPhone(tab, "first-key");
  const [program, ...args] = (await tab.page.locator("#other-pages pre").textContent()).split(" ");
  assert.equal(program, "ashlar");
  await tab.signInByLink((await ashlar(...args)).link);
  await tab.follow(tab.link("Keys"));
  await tab.see("Not shown: 2 temporary keys");
  assert.equal(await tab.link("console session").count(), 0);
  await inspectOnPhone(tab, "keys");
  await tab.follow(tab.link("Show all keys"));
  assert.equal(await tab.link("console session").count(), 2);
  await tab.page.context().close();
}

async function seeKilledNode({ tab }) {
  const { node } = await findVictim();
  await tab.go("/cluster");
  await tab.page.locator(`#node-${node}[data-state=up]`).waitFor();
  await tab.page.locator(`#node-${node}`).getByText(/\/disk$/).waitFor();
  const begun = performance.now();
  await kill(victim);
  await tab.page.locator(`#node-${node}[data-state=silent]`).waitFor();
  const took = Math.round(performance.now() - begun);
  console.error(`the page has shown the killed node after ${took} ms`);
  if (isFull) assert.ok(took <= noticeLimit, `the limit is ${noticeLimit} ms`);
  await inspectOnPhone(tab, "cluster");
  await tab.page.setViewportSize(desktop);
  await tab.follow(tab.page.locator(`#node-${node}`));
  await tab.see(`/disk on ${victim}`);
  await keepPicture(tab, "node");
  await tab.see(`Node ${node} stopped responding`);
  await inspectPage(tab);
  await tab.follow(tab.link("Overview"));
  await tab.page.locator("#health").getByText(`blockserver ${node}`).first().waitFor();
  await inspectState(tab);
}

async function followDrain({ tab }) {
  await start(victim, "disk");
  const { node, copies } = await findVictim();
  assert.ok(copies > 0, "there is nothing to drain");
  await tab.go(`/cluster/nodes/${node}`);
  await tab.page.locator("#state[data-state=up]").waitFor();
  await tab.follow(tab.link("Drain"));
  await inspect(tab);
  // Otherwise the drain could end before its page is loaded.
  await ashlar("resync", "pause", "move");
  await tab.follow(tab.button("Start the drain"));
  await tab.page.locator("#state[data-state=draining]").waitFor();
  await inspect(tab);
  await ashlar("resync", "resume", "move");
  await tab.see(`Node ${node} is drained`);
  assert.equal((await findVictim()).copies, 0);
  await inspectPage(tab);
  await tab.button("Remove").click();
  await tab.follow(tab.button("Remove node", tab.dialog));
  await kill(victim);
  await tab.go("/buckets/media/object", { name: "film.bin" });
  assert.ok(film.equals(await tab.download(() => tab.link("Download").click())), "the download differs from the upload");
}

async function inspectOtherPages({ tab }) {
  await makePublic("media");
  await tab.go("/buckets");
  assert.deepEqual(await tab.page.locator("tr:has(.badge:text-is('public')) a.entry").allInnerTexts(), ["media"]);
  await inspect(tab);
  console.error("inspected:", (await inspectLinked(tab, inspectPage)).join(" "));
}

const objectChapters = [
  upload, overwrite, restoreOldVersion, share, limitAClient, useOddNames, openStoredPages, sortAndDownloadZip, lookAtThePast,
  pasteATime, findWhatTakesTheSpace, openToTheWeb,
];
// The short way writes while it has one machine, so that no write depends on a second process that stands still.
const chapters = isFull
  ? [signIn, createBucket, beginWithTheFirstKey, createKey, addMachines, ...objectChapters, seeKilledNode, followDrain, inspectOtherPages]
  : [signIn, createBucket, beginWithTheFirstKey, createKey, ...objectChapters, addMachines, seeKilledNode, inspectOtherPages];

await withBrowser(async (browser) => {
  const { console: origin, endpoint, access_key: id, secret_key: secret } = await start("host1", "disk", "--allow-public");
  const tab = await Tab.open(browser, origin);
  for (const chapter of chapters) {
    const begun = performance.now();
    await chapter({ browser, tab, origin, endpoint, firstKey: { id, secret } });
    console.error(`${chapter.name}: ${((performance.now() - begun) / 1000).toFixed(1)} s`);
  }
});
