// The machines of the cluster. site_test.go is the other side.
import { writeFileSync } from "node:fs";
import { resolve } from "node:path";
import { createInterface } from "node:readline";
import { setTimeout as pause } from "node:timers/promises";

// How long to wait for a state, as wait.Limit in Go.
export const limit = 120_000;

const answers = createInterface({ input: process.stdin })[Symbol.asyncIterator]();

async function ask(request) {
  process.stdout.write(JSON.stringify(request) + "\n");
  return JSON.parse((await answers.next()).value);
}

// start runs `ashlar server` on a machine, and returns what it prints. A new machine joins the first.
export const start = (machine, ...args) => ask({ do: "start", machine, args });
// startMove runs `ashlar minio server` on a drive of MinIO, with the move paused. It also returns root's key.
export const startMove = () => ask({ do: "move" });
export const kill = (machine) => ask({ do: "kill", machine });

// startKeycloak returns the issuer and the file with its CA.
export const startKeycloak = (console) => ask({ do: "keycloak", args: [console] });

// attack fills a bucket, and lets a new key of that name damage it. The key goes on until it is revoked.
export const attack = (bucket, key, objects) => ask({ do: "attack", args: [bucket, key, String(objects)] });
// awaitRefusal waits until the attacker is refused, and then stops the other writer.
export const awaitRefusal = () => ask({ do: "await-refusal" });
export const checkRestored = () => ask({ do: "check-restored" });
// checkUndone also requires all that the other writer has added.
export const checkUndone = () => ask({ do: "check-undone" });

// ashlar runs a command on the first machine, and returns its result.
export async function ashlar(...args) {
  const text = await ask({ do: "run", args: [...args, "-o", "json"] });
  return text && JSON.parse(text);
}

// join starts a new machine, and waits until it has its place: from three machines on, three metaservers vote.
export async function join(machine, ...args) {
  await start(machine, ...args);
  await until(`${machine} has joined`, async () => {
    const zones = new Set((await ashlar("node", "list")).filter(({ state }) => state === "up").map(({ zone }) => zone));
    const voters = (await ashlar("member", "list")).filter(({ role }) => role === "leader" || role === "voter");
    return zones.has(machine) && (zones.size < 3 || voters.length === 3);
  });
}

export async function makePublic(bucket) {
  const statement = { Effect: "Allow", Principal: "*", Action: "s3:GetObject", Resource: `arn:aws:s3:::${bucket}/*` };
  writeFileSync("policy.json", JSON.stringify({ Version: "2012-10-17", Statement: [statement] }));
  await ashlar("bucket", "set", bucket, "--policy", resolve("policy.json"));
}

// repeatDuring calls send a few times a second, until act has ended.
export async function repeatDuring(send, act) {
  let hasEnded = false;
  const repeat = async () => {
    for (; !hasEnded; await pause(250)) await send();
  };
  await Promise.all([repeat(), act().finally(() => (hasEnded = true))]);
}

export async function until(what, reached) {
  for (const end = performance.now() + limit; performance.now() < end; await pause(100)) {
    if (await reached()) return;
  }
  throw new Error(`did not happen: ${what}`);
}
