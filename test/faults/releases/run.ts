// `make releases`: bad code is withdrawn soon, and good code is not.
import process from "node:process";
import { setTimeout as sleep } from "node:timers/promises";
import type { ReleaseReply } from "#core/api-types/releases";
import { wholeNumber } from "#fixtures/usage-error";
import { exchange } from "#fixtures/webhooks";
import { print, readCommand, runMain, sumUp } from "../command.ts";
import { TestCluster } from "../failover/cluster.ts";
import { equalWorkload, playRelease } from "./simulated-release.ts";
import { serveVersion, type Version } from "./versions.ts";

const HELP = `Usage: node test/faults/releases/run.ts [options]

Plays releases of equally good code under virtual time, with busy keys, keys that always fail and
outages: at most 1 % may be rolled back. Then three real nodes get 200 calls a second. A share has
to be met within one point, and a version that fails every call has to be withdrawn within 60 s,
with less than 1 % of the calls of ten minutes.

Options:
  --releases N   simulated releases; 0 for none (default: 1000)
  --seconds N    how long the share is measured on real nodes; 0 for no nodes (default: 60)
  --help         print this text

Exit code: 0 when everything holds, 1 otherwise, 2 on wrong usage.
`;
const CALLS_PER_SECOND = 200;
const TEN_MINUTES_CALLS = 600 * CALLS_PER_SECOND;
const WITHDRAWN_MS = 60_000;

const outcomes: boolean[] = [];
process.exitCode = await runMain(main);

async function main(): Promise<number> {
  const values = readCommand(HELP, {
    releases: { type: "string", default: "1000" },
    seconds: { type: "string", default: "60" },
  });
  const count = wholeNumber("--releases", values.releases, 0);
  const seconds = wholeNumber("--seconds", values.seconds, 0);
  if (count > 0) playEqualReleases(count);
  if (seconds > 0) await playOnNodes(seconds);
  return sumUp(outcomes);
}

function report(holds: boolean, text: string): void {
  outcomes.push(holds);
  print(`${holds ? "ok    " : "FAILED"} ${text}`);
}

/** Each has 40 calls a second, steps of a minute, and six minutes to end. */
function playEqualReleases(count: number): void {
  const ends = { running: 0, promoted: 0, "rolled-back": 0, superseded: 0 };
  for (let seed = 1; seed <= count; seed++) {
    const { state, reason } = playRelease(
      seed,
      equalWorkload(seed, 40),
      { stepMs: 60_000 },
      360_000,
    );
    ends[state]++;
    if (state === "rolled-back") print(`  seed ${seed}: ${reason}`);
    if (seed % 100 === 0) print(`  ${seed} of ${count} played`);
  }
  const text = `${ends["rolled-back"]} rolled back, ${ends.promoted} promoted, ${ends.running} still waiting`;
  report(ends["rolled-back"] <= count / 100, `${count} equal releases: ${text}`);
}

async function playOnNodes(seconds: number): Promise<void> {
  await using cluster = await TestCluster.ofThree({ partitionCount: 6 });
  const serve = (name: string) => serveVersion(name, cluster.network.deploymentHost);
  const [old, good, bad] = [await serve("old"), await serve("good"), await serve("bad")];
  for (const version of [old, good, bad]) cluster.onClose(() => version.close());
  await cluster.register(old.uri);
  await cluster.spreadLeaders();
  await measureShare(cluster, good, seconds);
  bad.isFailing = true;
  await withdraw(cluster, bad, "a service and new keys", mixedPath);
  await withdraw(cluster, bad, "150 busy keys", (number) => `Cart/${number % 150}/which`);
}

async function admin({ nodes }: TestCluster, method: string, path: string, body?: unknown) {
  const { status, json } = await exchange(
    method,
    `http://${nodes[0]?.addresses.admin}/${path}`,
    body,
  );
  if (status >= 300) throw new Error(`${method} ${path} is refused: ${JSON.stringify(json)}`);
  return json;
}

function mixedPath(number: number): string {
  return number % 2 === 0 ? "Shop/which" : `Cart/${number}/which`;
}

/** Calls at an even pace for as long as it is told to; resolves with all answers. */
async function load(
  { nodes }: TestCluster,
  goesOn: () => boolean,
  pathOf = mixedPath,
): Promise<readonly unknown[]> {
  const calls: Promise<unknown>[] = [];
  for (const startMs = performance.now(); goesOn(); await sleep(5)) {
    while (calls.length < ((performance.now() - startMs) * CALLS_PER_SECOND) / 1_000) {
      const path = pathOf(calls.length);
      const url = `http://${nodes[calls.length % nodes.length]?.addresses.ingress}/${path}`;
      calls.push(exchange("POST", url).then(({ json }) => json, String));
    }
  }
  return Promise.all(calls);
}

async function measureShare(
  cluster: TestCluster,
  { uri }: Version,
  seconds: number,
): Promise<void> {
  const { id } = await admin(cluster, "POST", "deployments", { uri, release: { percent: 5 } });
  const endMs = performance.now() + 1_000 * seconds;
  const answers = await load(cluster, () => performance.now() < endMs);
  const percent = (100 * answers.filter((each) => each === "good").length) / answers.length;
  const { state, history, figures }: ReleaseReply = await admin(
    cluster,
    "GET",
    `stet/releases/${id}`,
  );
  const text = `a share of 5% got ${percent.toFixed(2)}% of ${answers.length} calls, and is ${state}`;
  report(Math.abs(percent - 5) < 1 && state === "running", text);
  const [ms, oldMs] = [figures?.[0]?.new.typical_ms, figures?.[0]?.old.typical_ms];
  const times = `typical calls took ${ms} ms there, and ${oldMs} ms on the old deployment`;
  print(`  ${history.at(-1)?.reason ?? times}`);
  await admin(cluster, "POST", `stet/releases/${id}/roll-back`);
}

async function withdraw(
  cluster: TestCluster,
  bad: Version,
  name: string,
  pathOf: typeof mixedPath,
): Promise<void> {
  bad.seen.clear();
  let endMs = Number.POSITIVE_INFINITY;
  const loading = load(cluster, () => performance.now() < endMs, pathOf);
  const { id } = await admin(cluster, "POST", "deployments", {
    uri: bad.uri,
    release: {},
    force: true,
  });
  const startMs = performance.now();
  const stateNow = async () => (await admin(cluster, "GET", `deployments/${id}`)).release.state;
  while ((await stateNow()) === "running" && performance.now() < startMs + WITHDRAWN_MS)
    await sleep(100);
  const [state, tookMs] = [await stateNow(), performance.now() - startMs];
  // Its calls would be retried for ever.
  await admin(cluster, "POST", `stet/releases/${id}/roll-back`);
  endMs = performance.now() + 5_000;
  const answers = await loading;
  const lost = answers.filter((each) => each !== "old").length;
  const share = `${((100 * bad.seen.size) / TEN_MINUTES_CALLS).toFixed(3)}% of those of ten minutes`;
  report(
    state === "rolled-back" &&
      tookMs < WITHDRAWN_MS &&
      bad.seen.size < TEN_MINUTES_CALLS / 100 &&
      lost === 0,
    `with ${name}, failing code is ${state} after ${(tookMs / 1_000).toFixed(1)} s and ` +
      `${bad.seen.size} calls, ${share}; ${lost} of ${answers.length} callers got no result`,
  );
}
