// A bucket is opened while it moves in from MinIO: by root, and by users who may do less.
import assert from "node:assert/strict";
import { Tab, withBrowser } from "./browser.mjs";
import { inspect } from "./inspect.mjs";
import { ashlar, startMove, until } from "./site.mjs";

await withBrowser(async (browser) => {
  const { console: origin, access_key: root, secret_key: password } = await startMove();
  const signIn = async (id, secret, path = "/buckets") => {
    const tab = await Tab.open(browser, origin);
    await tab.go(path);
    await tab.enterKey(id, secret);
    await tab.follow(tab.button("Sign in"));
    return tab;
  };
  const listNames = (tab) => tab.page.locator("a.entry").allInnerTexts();
  const download = (tab) => tab.download(() => tab.link("Download").click());
  const contentOf = (name, size) => `${name}.`.repeat(size).slice(0, size);

  const tab = await signIn(root, password);
  await tab.follow(tab.link("plain"));
  await tab.see("This bucket is moving in from MinIO");
  await inspect(tab);
  const unmoved = await listNames(tab);
  assert.equal(await tab.button("Upload files").count(), 0);
  await tab.follow(tab.link("copied-large"));
  await tab.see("in MinIO's files");
  await tab.see("copied-large.copied-large.");
  await inspect(tab);
  assert.equal(String(await download(tab)), contentOf("copied-large", 300_001));
  await tab.go("/buckets/plain", { prefix: "public/" });
  assert.deepEqual(await listNames(tab), ["a"]);
  await tab.expectRefusal(409, () => tab.go("/buckets/plain/sizes"));
  await tab.see("The bucket is still moving in");

  // bob may read the objects of one bucket, and list nothing.
  const bob = await signIn("bob", "bob-secret", "/buckets/plain/object?name=copied-small");
  assert.equal(String(await download(bob)), contentOf("copied-small", 1001));
  await bob.go("/buckets/plain");
  assert.deepEqual(await listNames(bob), []);
  await bob.expectRefusal(403, () => bob.go("/buckets/versioned/object", { name: "a" }));

  await ashlar("minio", "move", "resume", "--until", "plain/copied-large");
  await until("a part has moved", async () => {
    const { state, last } = await ashlar("minio", "move");
    return state === "paused" && last === "plain/copied-large";
  });
  const alice = await signIn("alice", "alice-secret");
  await alice.follow(alice.link("plain"));
  assert.deepEqual(await listNames(alice), unmoved);
  await alice.follow(alice.link("copied-large"));
  await alice.see(/in \d+ blocks?/);
  assert.equal(String(await download(alice)), contentOf("copied-large", 300_001));

  await ashlar("minio", "move", "resume");
  await until("the move has ended", async () => (await ashlar("minio", "move")).state === "ended");
  await alice.go("/buckets/plain");
  await alice.button("Upload files").waitFor();
  assert.deepEqual(await listNames(alice), unmoved);
});
