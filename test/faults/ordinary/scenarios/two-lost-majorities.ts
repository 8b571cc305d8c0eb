import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import {
  type Context,
  type ObjectContext,
  service,
  type VirtualObjectDefinition,
} from "@restatedev/restate-sdk";
import type { NodeProcess } from "#fixtures/node-process";
import { runStet } from "../run-stet.ts";
import type { Scenario } from "../scenario.ts";
import type { Stage } from "../stage.ts";

const KEYS = Array.from({ length: 60 }, (_, i) => `key-${i}`);
const POLL_MS = 500;
const PATIENCE_MS = 30_000;

interface Status {
  readonly partitions: readonly {
    readonly leaderNode?: number;
    readonly replicas: readonly unknown[];
    readonly hasQuorum: boolean;
  }[];
}

/** As `handlers.ts` serves it. */
const tally: VirtualObjectDefinition<
  "Tally",
  { add(context: ObjectContext, amount: number): Promise<number> }
> = { name: "Tally" };

/** Runs in any partition and sends to that of the key, so that messages pass between them. */
const courier = service({
  name: "Courier",
  handlers: {
    send: async (context: Context, key: string) => {
      context.objectSendClient(tally, key).add(1);
    },
  },
});

export const scenario: Scenario = {
  says: "a majority is lost twice, and what is left restored elsewhere: every message arrives once",
  isComparable: false,
  isQuick: false,
  async run(stage) {
    const folder = mkdtempSync(join(tmpdir(), "stet-backups-"));
    stage.onClose(() => rmSync(folder, { recursive: true, force: true }));
    const settings = {
      DEFAULT_REPLICATION: "2",
      DEFAULT_NUM_PARTITIONS: "24",
      WORKER__SNAPSHOTS__DESTINATION: `file://${folder}`,
    };
    const nodes = await stage.cluster(5, settings);
    const first = nodes[0] as NodeProcess;
    await stage.register(first, await stage.handlers());
    await stage.register(first, await stage.serve(courier));
    await whole(first);
    await sendToAll(stage, first, 1);
    await backUp(stage, first);
    await sendToAll(stage, first, 2);

    await lose(stage, first, nodes.slice(3));
    await sendToAll(stage, first, 3);
    const seeds = {
      AUTO_PROVISION: "false",
      METADATA_CLIENT__ADDRESSES: JSON.stringify([first.node]),
    };
    for (const name of ["node-6", "node-7"]) {
      await stage.node({ name, settings: { ...settings, ...seeds } });
    }
    await whole(first);
    await lose(stage, first, nodes.slice(1, 3));
    await sendToAll(stage, first, 4);

    await backUp(stage, first);
    const restore = { DEFAULT_REPLICATION: "1", WORKER__SNAPSHOTS__RESTORE: "paused" };
    const other = await stage.node({ name: "elsewhere", settings: { ...settings, ...restore } });
    const released = await runStet(other, "cluster", "release");
    stage.check("what is restored is released", released.exitCode === 0, released.text);
    await sendToAll(stage, other, 5);
  },
};

/** Adds one to every key, and waits until each has the right sum. */
async function sendToAll(stage: Stage, node: NodeProcess, expected: number): Promise<void> {
  const sent = await Promise.all(KEYS.map((key) => stage.call(node, "Courier/send", key)));
  const refused = sent.filter(({ status }) => status !== 200);
  stage.check(`round ${expected} is taken`, refused.length === 0, refused[0]);
  const isDone = async () => {
    const sums = await Promise.all(KEYS.map((key) => stage.call(node, `Tally/${key}/add`, 0)));
    return sums.every(({ text }) => text === String(expected));
  };
  stage.check(`round ${expected} arrives once`, await becomesTrue(isDone));
}

async function backUp(stage: Stage, node: NodeProcess): Promise<void> {
  const { exitCode, text } = await runStet(node, "snapshots", "create");
  stage.check("all partitions are exported", exitCode === 0, text);
}

/** Ends nodes for good, and lets the others go on without them. */
async function lose(stage: Stage, first: NodeProcess, lost: readonly NodeProcess[]): Promise<void> {
  await Promise.all(lost.map((node) => node.end("SIGKILL")));
  await becomesTrue(async () => {
    const { partitions } = await statusOf(first);
    const isNoticed = partitions.some(({ hasQuorum }) => !hasQuorum);
    return isNoticed && partitions.every((each) => each.hasQuorum === isLed(each));
  });
  const names = lost.map(({ name }) => name);
  const agreed = ["--accept-data-loss", "--yes"];
  const words = ["--all-leaderless", "--lost", ...names, ...agreed];
  const recovered = await runStet(first, "partitions", "unsafe-recover", ...words);
  stage.check(`${names} are given up`, recovered.exitCode === 0, recovered.text);
  const gone = ["--storage-state", "gone", "--force", "--yes"];
  const replaced = await runStet(first, "nodes", "set-storage-state", ...names, ...gone);
  stage.check("their copies are made anew", replaced.exitCode === 0, replaced.text);
  const isRecovered = async () => (await statusOf(first)).partitions.every(isLed);
  stage.check("every partition is led", await becomesTrue(isRecovered));
}

/** Waits until every partition has three replicas and a leader. */
async function whole(node: NodeProcess): Promise<void> {
  await becomesTrue(async () => {
    const { partitions } = await statusOf(node);
    return partitions.every((each) => isLed(each) && each.replicas.length === 3);
  });
}

function isLed({ leaderNode }: Status["partitions"][number]): boolean {
  return leaderNode !== undefined;
}

async function statusOf(node: NodeProcess): Promise<Status> {
  return JSON.parse((await runStet(node, "cluster", "status", "--json")).text) as Status;
}

async function becomesTrue(isMet: () => Promise<boolean>): Promise<boolean> {
  const endMs = performance.now() + PATIENCE_MS;
  while (!(await isMet())) {
    if (performance.now() > endMs) return false;
    await sleep(POLL_MS);
  }
  return true;
}
