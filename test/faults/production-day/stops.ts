/** In these events all nodes stop, and start again. They run once, after the day's last round. */
import { setTimeout as sleep } from "node:timers/promises";
import type { ClusterNode } from "../failover/cluster.ts";
import * as harm from "../failover/harm.ts";
import { keyIn } from "../failover/keys.ts";
import { poll } from "../harness.ts";
import type { Client } from "./client.ts";
import { readHealth } from "./health.ts";
import type { NameServer } from "./name-server.ts";
import { insist, PARTITIONS, type Site } from "./site.ts";
import { DEPLOYMENTS, type Worker } from "./workers.ts";

/** This bound is for hangs. It includes the start of the processes on busy cores. */
const SERVED_MS_MAX = 90_000;
/** Two machines run for this long before the late one boots. */
const LATE_MS = 15_000;
const TWO_DAYS_MS = 2 * 86_400_000;
/** The default retry policy ends after about an hour. */
const LONG_STOP_MS = 2 * 3_600_000;
const WAITING_CALLS = 600;
/** The calls wait this long for their worker, before the stop and again after it. */
const WITHOUT_WORKER_MS = 5_000;
const COUNTER = `${DEPLOYMENTS.bystander.prefix}Counter`;

type Findings = readonly string[];
type Nodes = [ClusterNode, ClusterNode, ClusterNode];

export interface StopEvent {
  readonly name: string;
  /** Returns what the event has found wrong, apart from the client's lost and stuck calls. */
  play(client: Client, note: (text: string) => void): Promise<Findings>;
}

/** The second node has each of these faults at one start. */
const FAULTS: Readonly<Record<string, (node: ClusterNode, site: Site) => harm.Mend>> = {
  "a clock that is a week ahead": harm.advanceClock,
  "a disk that hangs": harm.hangDisk,
  "a slow disk": harm.slowDisk,
  "a thin link": (node, { cluster }) => harm.thinLink(cluster, node),
  "a lossy link": (node, { cluster }) => harm.losePackets(cluster, node),
  "a hidden deployment": (node, site) =>
    harm.hideDeployment(site.cluster, node, workerOf(site).address),
  "no link to its peers": ({ index }, { cluster: { network } }) => {
    network.cut(index);
    return () => network.heal(index);
  },
  "slow look-ups": (_, { names }) => harm.slowLookUps(names as NameServer),
};

export const STOPS: readonly StopEvent[] = [
  {
    name: "cold-starts",
    async play(client, note) {
      const { site } = client;
      const [, second] = site.cluster.nodes as Nodes;
      const counters = new Counters(client, note);
      const findings = [...(await counters.count("no fault"))];
      findings.push(...(await startWithWrongClock(site, counters)));
      for (const [name, strike] of Object.entries(FAULTS)) {
        if (findings.length > 0) break;
        await site.stopAll("SIGKILL");
        const mend = strike(second, site);
        site.startAll();
        findings.push(...(await counters.count(name)));
        mend();
      }
      await site.whenSettled();
      return [...findings, ...(await counters.count("no fault"))];
    },
  },
  {
    name: "long-stop",
    async play(client, note) {
      const { site } = client;
      const keys = Array.from({ length: WAITING_CALLS }, (_, index) => `waiting-${index}`);
      const startWorker = await site.killWorker(workerOf(site));
      const send = (key: string) =>
        client.json(`/${COUNTER}/${key}/add/send`, { idempotencyKey: key });
      await Promise.all(keys.map(send));
      await sleep(WITHOUT_WORKER_MS);
      await site.stopAll("SIGTERM");
      // The clocks stay there, so no other event may follow.
      for (const node of site.cluster.nodes) harm.shiftClock(node, LONG_STOP_MS);
      site.startAll();
      await site.whenSettled();
      await sleep(WITHOUT_WORKER_MS);
      note(`two hours later, the nodes are up, and the worker of ${keys.length} calls starts`);
      await startWorker();
      const attach = async (key: string): Promise<void> => {
        const path = `/restate/invocation/${COUNTER}/${key}/add/${key}/attach`;
        requireCount(await client.json(path, { method: "GET" }), 1);
      };
      for (const key of keys) client.start(() => client.track(key, [], () => attach(key)));
      await client.waitInSilence();
      const { length } = await insist(() => site.listPaused());
      return length === 0 ? [] : [`${length} calls are paused`];
    },
  },
];

/** Calls may wait for the third machine. Then health has to blame the second, and no other. */
async function startWithWrongClock(site: Site, counters: Counters): Promise<Findings> {
  const { cluster } = site;
  const [first, second, third] = cluster.nodes as Nodes;
  await site.stopAll("SIGKILL");
  const mend = harm.shiftClock(second, -TWO_DAYS_MS);
  for (const { index } of [first, second]) cluster.startNode(index);
  const [findings] = await Promise.all([
    counters.count("a clock that is two days behind, and a late machine"),
    sleep(LATE_MS).then(() => cluster.startNode(third.index)),
  ]);
  const mistake = await poll(
    async () => {
      const said = await readHealth(site);
      const blames = ({ name }: ClusterNode): boolean =>
        said.some((text) => new RegExp(`"${name}"\\).*: .*its clock differs`).test(text));
      const isRight = blames(second) && !blames(first) && !blames(third);
      return !isRight && `health does not blame the clock of ${second.name}: ${said.join("; ")}`;
    },
    { pauseMs: 1_000, timeoutMs: 60_000 },
  );
  mend();
  return mistake === false ? findings : [...findings, mistake];
}

/** Has two counters in each partition. A lost, doubled or early call changes their counts. */
class Counters {
  readonly #client: Client;
  readonly #note: (text: string) => void;
  readonly #keys = ["cold", "colder"].flatMap((label) =>
    Array.from({ length: PARTITIONS }, (_, at) => keyIn(at, PARTITIONS, label)),
  );
  #round = 0;

  constructor(client: Client, note: (text: string) => void) {
    this.#client = client;
    this.#note = note;
  }

  /** Sends each counter a call for tomorrow, repeats its earlier calls, and makes a new one. */
  async count(fault: string): Promise<Findings> {
    const [client, round, startMs] = [this.#client, ++this.#round, Date.now()];
    const origin = `http://${client.site.cluster.nodes[0]?.addresses.ingress}`;
    const add = async (key: string): Promise<void> => {
      const url = `${origin}/${COUNTER}/${key}/add`;
      await client.json(`${url}/send?delay=1d`, { idempotencyKey: `tomorrow-${round}` });
      for (let count = 1; count <= round; count++) {
        requireCount(await client.json(url, { idempotencyKey: `${count}` }), count);
      }
    };
    for (const key of this.#keys) {
      client.start(() => client.track(`${key} with ${fault}`, [], () => add(key)));
    }
    const findOpen = () => client.open.length > 0 && `no answer: ${client.open.join(", ")}`;
    const problem = await poll(findOpen, { pauseMs: 200, timeoutMs: SERVED_MS_MAX });
    if (problem !== false) return [problem];
    this.#note(
      `with ${fault}, all keys answer after ${Math.round((Date.now() - startMs) / 1e3)} s`,
    );
    return [];
  }
}

function requireCount(found: unknown, count: number): void {
  if (found !== count) throw new Error(`the counter is ${found}, not ${count}`);
}

function workerOf(site: Site): Worker {
  return site.workersOf(DEPLOYMENTS.bystander)[0] as Worker;
}
