import { setTimeout as sleep } from "node:timers/promises";
import type { NodeProcess } from "#fixtures/node-process";
import { FakeS3, S3_BUCKET, S3_KEY, S3_REGION, S3_SECRET } from "#fixtures/s3-server";
import { type CommandResult, runStet } from "../run-stet.ts";
import type { Scenario } from "../scenario.ts";
import type { Stage } from "../stage.ts";

const CODE = "SNAPSHOT_FAILED";
const POLL_MS = 200;
const PROBE_MS_MAX = 2_000;

export const scenario: Scenario = {
  says: "a backup that fails is said everywhere, and a store that would lose it gets none",
  isComparable: false,
  isQuick: false,
  async run(stage) {
    await checkFullBucket(stage);
    await checkCarelessStore(stage);
  },
};

async function checkFullBucket(stage: Stage): Promise<void> {
  const store = await startStore(stage);
  const node = await stage.node({ settings: settingsFor(store) });
  await stage.register(node, await stage.handlers());
  const exported = await runStet(node, "snapshots", "create");
  stage.check("backups work at first", exported.exitCode === 0, exported.text);

  store.readOnlyPrefixes.push("");
  for (let i = 0; i < 50; i++) await stage.call(node, `Tally/key-${i}/add`, 1);
  await checkSaid(stage, node, "403 AccessDenied");

  store.readOnlyPrefixes.pop();
  let health = await runStet(node, "cluster", "health");
  while (health.exitCode !== 0) {
    await sleep(POLL_MS);
    health = await runStet(node, "cluster", "health");
  }
  stage.check("it is over when the store takes them again", health.text === "healthy\n", health);
}

async function checkCarelessStore(stage: Stage): Promise<void> {
  const store = await startStore(stage);
  store.ignoredConditions.add("if-match").add("if-none-match");
  const node = await stage.node({ settings: settingsFor(store) });
  await stage.register(node, await stage.handlers());
  const echo = await stage.call(node, "Handlers/echo", "hello");
  stage.check("a node with a store that overwrites serves", echo.text === '"hello"', echo);
  await checkSaid(stage, node, "ignores If-None-Match and If-Match");
  const others = store.requests.filter((each) => /^(?:PUT|POST) (?!.*\/probe-)/.test(each));
  stage.check("and writes nothing there but probes", others.length === 0, others);
  // The node repeats its probe, so one may be under way at any moment.
  const probes = store.keys();
  await sleep(PROBE_MS_MAX);
  const left = store.keys().filter((key) => probes.includes(key));
  stage.check("which it deletes", left.length === 0, left);
}

/** Health, probes and metrics have the same words. */
async function checkSaid(stage: Stage, { node }: NodeProcess, reason: string): Promise<void> {
  const read = async (path: string) => await (await fetch(`${node}${path}`)).text();
  while (!(await read("/health")).includes(CODE)) await sleep(POLL_MS);
  const health = await read("/health");
  stage.check("/health says why", health.includes(reason), health);
  const metric = (await read("/metrics")).match(new RegExp(`^stet_condition.*${CODE}.*$`, "m"));
  stage.check("the metric is above 0", / [1-9]\d*$/.test(metric?.[0] ?? ""), metric?.[0]);
  const command: CommandResult = await runStet({ node } as NodeProcess, "cluster", "health");
  const isSaid = command.text.includes(reason) && command.text.includes("worker.snapshots");
  stage.check("the command says so, and what to do", isSaid, command.text);
  stage.check("with an exit code", command.exitCode === 1, command.exitCode);
}

async function startStore(stage: Stage): Promise<FakeS3> {
  const store = await FakeS3.start();
  stage.onClose(() => store.close());
  return store;
}

function settingsFor({ endpoint }: FakeS3): Readonly<Record<string, string>> {
  return {
    WORKER__SNAPSHOTS__DESTINATION: `s3://${S3_BUCKET}/backups`,
    WORKER__SNAPSHOTS__AWS_ENDPOINT_URL: endpoint,
    WORKER__SNAPSHOTS__AWS_ALLOW_HTTP: "true",
    WORKER__SNAPSHOTS__AWS_ACCESS_KEY_ID: S3_KEY,
    WORKER__SNAPSHOTS__AWS_SECRET_ACCESS_KEY: S3_SECRET,
    WORKER__SNAPSHOTS__AWS_REGION: S3_REGION,
    WORKER__SNAPSHOTS__SNAPSHOT_INTERVAL_NUM_RECORDS: "1",
    WORKER__SNAPSHOTS__OBJECT_STORE_RETRY_POLICY__MAX_ATTEMPTS: "1",
  };
}
