// People sign in at a real Keycloak, use STS, sign out and are dismissed. The commands come from the manual.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { Tab, withBrowser } from "./browser.mjs";
import { inspect, inspectDialogs } from "./inspect.mjs";
import { ashlar, start, startKeycloak } from "./site.mjs";

const secret = "a secret+with/signs";
const password = "for the test";

function readManual(page, heading) {
  return readFileSync(new URL(`../../../docs/${page}`, import.meta.url), "utf8").split(`# ${heading}\n`)[1].split("\n#")[0];
}

await withBrowser(async (browser) => {
  const { console: origin, endpoint: s3 } = await start("host1", "data", "--buckets", "docs,private");
  const { issuer, ca } = await startKeycloak(origin);
  writeFileSync("secret", `${secret}\n`);

  async function followManual(page, heading, command = "ashlar") {
    const local = { "https://sso.example.com/realms/corp": [issuer, "--ca", ca], secret: `${process.cwd()}/secret` };
    for (const line of readManual(page, heading).match(new RegExp(`^${command} .*`, "gm"))) {
      await ashlar(...line.split(" ").slice(1).flatMap((word) => local[word] ?? word));
    }
  }

  // testdata/realm.json has this mapper.
  assert.match(readManual("reference/oidc.md", "Sign in with Keycloak"), /claim `groups`; "Full group path", "Add to ID token" and "Add to access token" on/);
  await followManual("reference/oidc.md", "Sign in with Keycloak");
  await followManual("operate/identity.md", "Set up single sign-on", "ashlar group");

  async function getTokens(username, client = { client_id: "ashlar", client_secret: secret }) {
    const body = new URLSearchParams({ grant_type: "password", scope: "openid", username, password, ...client });
    const response = await fetch(`${issuer}/protocol/openid-connect/token`, { method: "POST", body });
    assert.equal(response.status, 200);
    return response.json();
  }

  // assume returns the elements of the response of STS.
  async function assume(token, more) {
    const body = new URLSearchParams({ Action: "AssumeRoleWithWebIdentity", WebIdentityToken: token, ...more });
    const text = await (await fetch(s3, { method: "POST", body })).text();
    return Object.fromEntries([...text.matchAll(/<(\w+)>([^<]+)</g)].map((found) => found.slice(1)));
  }

  function read(session, path = "docs/report.txt") {
    assert.ok(session.SessionToken, session.Message);
    return execFileSync("curl", [
      "-sS", "--max-time", "120", "--cacert", ca, "--aws-sigv4", "aws:amz:us-east-1:s3", "-u", `${session.AccessKeyId}:${session.SecretAccessKey}`,
      "-H", "x-amz-content-sha256: UNSIGNED-PAYLOAD", "-H", `x-amz-security-token: ${session.SessionToken}`, `${s3}/${path}`,
    ], { encoding: "utf8" });
  }

  async function disableAtKeycloak(name) {
    const users = `${issuer.replace("/realms/", "/admin/realms/")}/users`;
    const headers = { Authorization: `Bearer ${(await getTokens("personnel", { client_id: "admin-cli" })).access_token}`, "Content-Type": "application/json" };
    const [user] = await (await fetch(`${users}?exact=true&username=${name}`, { headers })).json();
    assert.ok((await fetch(`${users}/${user.id}`, { method: "PUT", headers, body: JSON.stringify({ ...user, enabled: false }) })).ok);
  }

  async function goToProvider(path) {
    const tab = await Tab.open(browser, origin);
    tab.provider = new URL(issuer).origin;
    await tab.go(path);
    await inspect(tab);
    await tab.follow(tab.link("Sign in with corp"));
    return tab;
  }

  async function enterPassword(tab, name) {
    if (name) await tab.page.locator("#username").fill(name);
    await tab.page.locator("#password").fill(password);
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
  await seller.see("/sales/storage-admins");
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

  const employee = await goToProvider("/buckets/docs");
  await enterPassword(employee, "employee");
  await employee.link("report.txt").waitFor();
  await employee.page.locator("header.top summary").click();
  await employee.follow(employee.button("Sign out"));
  await employee.follow(employee.link("Sign in with corp"));
  assert.equal(new URL(employee.page.url()).origin, employee.provider, "after a sign-out, one click has signed in again");
  await enterPassword(employee); // Keycloak remembers the name.
  await employee.see("docs");

  const tokens = await getTokens("analyst");
  assert.match((await assume(tokens.access_token)).Message, /account.*azp:ashlar/);
  await followManual("reference/oidc.md", "Temporary credentials for people");
  const trusted = issuer.replace("https://", "");
  writeFileSync("trust.json", JSON.stringify({ Statement: [{
    Effect: "Allow", Action: "sts:AssumeRoleWithWebIdentity", Principal: { Federated: trusted },
    Condition: { "ForAnyValue:StringEquals": { [`${trusted}:groups`]: "/staff" } },
  }] }));
  const role = { RoleArn: (await ashlar("role", "create", "notebook", "--trust", `${process.cwd()}/trust.json`, "--allow", "read:docs")).arn };
  const sessions = [await assume(tokens.access_token), await assume(tokens.id_token), await assume(tokens.access_token, role)];
  assert.match(sessions[2].Arn, /notebook/);
  for (const session of sessions) {
    assert.equal(read(session), "figures");
    assert.match(read(session, "private/plan"), /AccessDenied/);
  }
  assert.equal((await assume((await getTokens("seller")).access_token)).Code, "AccessDenied");
  assert.equal((await assume((await getTokens("analyst", { client_id: "wiki" })).access_token)).Code, "InvalidIdentityToken");

  const makeAdminKey = (name) => operator.page.evaluate(
    async (name) => (await fetch("/keys", { method: "POST", body: new URLSearchParams({ name, access: "admin" }) })).status, name);
  assert.equal(await makeAdminKey("while-employed"), 200);
  await operator.go("/users/view", { name: "operator" });
  await operator.follow(operator.link("Keys made for others"));
  await operator.see("while-employed");
  await inspect(operator);
  await inspectDialogs(operator);
  await disableAtKeycloak("operator");
  await operator.expectRefusal(401, () => makeAdminKey("after-leaving"));
  const dismiss = (...flags) => ashlar("user", "set", "operator", "--disabled", ...flags);
  assert.deepEqual((await dismiss()).valid_keys.map(({ name }) => name), ["while-employed"]);
  assert.equal((await dismiss("--revoke-keys")).revoked_keys.length, 1);
  assert.equal((await dismiss()).valid_keys, undefined);

  await ashlar("user", "set", "analyst", "--disabled");
  for (const session of sessions) assert.match(read(session), /ExpiredToken/);
  for (const more of [{}, role]) assert.match((await assume((await getTokens("analyst")).access_token, more)).Message, /who is disabled/);
  await analyst.go("/buckets");
  await analyst.see("You were signed out");
  // Keycloak still knows the browser, and asks for no password.
  await analyst.expectRefusal(403, () => analyst.link("Sign in with corp").click());
  await analyst.see("disabled");
});
