// Three people sign in at a real Keycloak, which is set up as docs/reference/oidc.md says.
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { Tab, withBrowser } from "./browser.mjs";
import { inspect, inspectDialogs } from "./inspect.mjs";
import { ashlar, start, startKeycloak } from "./site.mjs";

await withBrowser(async (browser) => {
  const { console: origin } = await start("host1", "data", "--buckets", "docs,private");
  const { issuer, ca } = await startKeycloak(origin);
  writeFileSync("secret", "a secret+with/signs\n");
  await ashlar("provider", "create", "corp", "--issuer", issuer, "--ca", ca, "--client-id", "ashlar", "--client-secret-file", `${process.cwd()}/secret`);
  await ashlar("group", "create", "staff", "--mirror", "corp:staff", "--allow", "all:docs");
  await ashlar("group", "create", "operators", "--mirror", "corp:storage-admins", "--allow", "admin");

  async function goToProvider(path) {
    const tab = await Tab.open(browser, origin);
    tab.provider = new URL(issuer).origin;
    await tab.go(path);
    await inspect(tab);
    await tab.follow(tab.link("Sign in with corp"));
    return tab;
  }

  async function enterPassword(tab, name) {
    await tab.page.locator("#username").fill(name);
    await tab.page.locator("#password").fill("for the test");
    await tab.page.locator("#kc-login").click();
    await tab.page.waitForURL((url) => url.origin === origin);
  }

  const analyst = await goToProvider("/buckets/docs");
  await enterPassword(analyst, "analyst");
  assert.equal(analyst.page.url(), `${origin}/buckets/docs`);
  const cookies = await analyst.page.context().cookies(origin);
  assert.deepEqual(cookies.map(({ httpOnly, secure }) => ({ httpOnly, secure })), [{ httpOnly: true, secure: true }]);
  await analyst.chooseFiles({ name: "report.txt", mimeType: "text/plain", buffer: Buffer.from("figures") });
  await analyst.link("report.txt").waitFor();

  await analyst.follow(analyst.link("My keys"));
  await analyst.button("Create key").click();
  await analyst.dialog.getByLabel("Name", { exact: true }).fill("laptop");
  await analyst.button("Create key", analyst.dialog).click();
  const id = await analyst.page.locator("#key-id pre").textContent();
  assert.match(JSON.stringify(await ashlar("key", "show", id)), /"analyst"/);
  await analyst.follow(analyst.link("Done"));
  await analyst.see(id);
  await inspect(analyst);
  await inspectDialogs(analyst);
  await analyst.button("Revoke").click();
  await analyst.follow(analyst.button("Revoke", analyst.dialog));
  await analyst.see("No keys yet");

  const seller = await goToProvider("/");
  await seller.expectRefusal(403, () => enterPassword(seller, "seller"));
  await seller.see("none of your groups");
  await seller.see("sales");
  await inspect(seller);

  const operator = await goToProvider("/audit");
  await enterPassword(operator, "operator");
  await operator.see("user/analyst");
  await inspect(operator);
  for (const [kind, name] of [["users", "analyst"], ["groups", "staff"], ["providers", "corp"]]) {
    await operator.go(`/${kind}`);
    await inspect(operator);
    await operator.follow(operator.link(name));
    await inspect(operator);
  }

  await ashlar("user", "set", "analyst", "--disabled");
  await analyst.go("/buckets");
  await analyst.see("You were signed out");
  // Keycloak still knows the browser, and asks for no password.
  await analyst.expectRefusal(403, () => analyst.link("Sign in with corp").click());
  await analyst.see("disabled");
});
