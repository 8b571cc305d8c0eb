/** The events of the day. To add one, add an entry to `EVENTS`. */
import { setTimeout as sleep } from "node:timers/promises";
import type { SeededRandom } from "../crash/seeded-random.ts";
import type { ClusterNode } from "../failover/cluster.ts";
import { until } from "../harness.ts";
import type { Bursts } from "./bursts.ts";
import type { Client } from "./client.ts";
import type { Diagnosis } from "./health.ts";
import { removeDrained } from "./leftovers.ts";
import { insist, namesOn, PARTITIONS, type Site, SPARED_AGE_MS } from "./site.ts";
import { DEPLOYMENTS, NODE_HOSTS } from "./workers.ts";

export interface Scene {
  readonly site: Site;
  readonly random: SeededRandom;
  /** Counts the calls that the event makes by itself. */
  readonly client: Client;
  /** Starts users of the event's own. */
  readonly bursts: Bursts;
  /** Tells what health has to say from now until the repair. Without it, `healthy` is right. */
  expect(diagnosis: Diagnosis): void;
  /** Starts more long steps, for an event that outlasts the first ones. Resolves when they run. */
  load(): Promise<void>;
  /** Prints a line of progress. */
  note(text: string): void;
}

/** The names of the calls that began before `strike` returned, and after that. */
export interface Calls {
  readonly earlier: readonly string[];
  readonly later: readonly string[];
}

export interface Aftermath {
  /** Says in a few words what has happened. */
  readonly summary: string;
  /** No call of any counter may take longer than this, be it involved or not. */
  readonly servedWithinMs?: number;
  /** Ends the fault, under load. It is called once health has named the cause. */
  repair?(): Promise<unknown>;
  /** Is called when all calls have ended. Returns what the event itself has found wrong. */
  finish?(calls: Calls): Promise<readonly string[]>;
}

export interface DayEvent {
  readonly name: string;
  /** Set this if leaders move, and long steps have to run on. Short days and the oracle skip it. */
  readonly isPlanned?: true;
  /** Set this if the event needs `harm.ts` and its tools. Short days and the oracle skip it. */
  readonly isHalfBroken?: true;
  /** Set this if the event is about a fleet of workers. Short days and the oracle skip it. */
  readonly isOfFleet?: true;
  /** The counters are called at the first node, since another one's own callers have to wait. */
  readonly probesFirstNode?: true;
  /** Is called before the load begins, and before anything is counted. */
  prepare?(site: Site): Promise<void>;
  /** Is called while steps of all lengths run. */
  strike(scene: Scene): Promise<Aftermath>;
}

const { balanced, dialled, python, pythonDialled } = DEPLOYMENTS;

const FREEZE_MS = 4_000;
/** An attempt that began before a registration has started its first step within this time. */
const START_MS_MAX = 5_000;
/** Steps take 40 s, so a load at this interval keeps some of them running. */
const LOAD_INTERVAL_MS = 30_000;

export const EVENTS: readonly DayEvent[] = [
  { name: "nothing", strike: async () => ({ summary: "nothing happens" }) },
  {
    name: "killed-node",
    async strike({ site, expect }) {
      const node = busiest(site, site.cluster.nodes);
      expect(downOf(node.name));
      return { summary: `${node.name} is killed`, repair: await site.killNode(node) };
    },
  },
  {
    // Others take over from the first worker. The second is the only one of its deployment.
    name: "killed-worker",
    async strike({ site, random, expect }) {
      const alone = random.pick([dialled, python, pythonDialled]);
      const id = await site.idOf(alone);
      expect({ cause: new RegExp(`deployment ${id}: The deployment cannot be reached`) });
      const workers = [busiest(site, site.workersOf(balanced)), ...site.workersOf(alone)];
      const restarts = await Promise.all(workers.map((worker) => site.killWorker(worker)));
      return {
        summary: `${workers.map(({ name }) => name).join(" and ")} are killed`,
        repair: () => Promise.all(restarts.map((restart) => restart())),
      };
    },
  },
  {
    name: "new-deployment",
    async strike({ site }) {
      const before = site.workersOf(balanced);
      const names = (await site.deploy(balanced)).map(({ name }) => name);
      const startedByMs = Date.now() + START_MS_MAX;
      const removed = site.cleansUp ? removeDrained(site) : [];
      const finish = async ({ earlier, later }: Calls): Promise<string[]> => {
        // The contracts stay on the first version until the evening.
        const unused = before.filter(({ options }) => options.version > 1);
        await Promise.all(unused.map((worker) => worker.terminate()));
        const ranOn = (call: string, workers: readonly string[]): boolean =>
          site.ledger.runsOf(call).some(({ worker }) => workers.includes(worker));
        const old = before.map(({ name }) => name);
        // A job's `onFailure`, with its step `mark`, is a call of its own, and may be a later one.
        const hasMoved = (call: string): boolean =>
          site.ledger
            .runsOf(call)
            .some(({ step, worker }) => step !== "mark" && names.includes(worker));
        const moved = earlier.filter((call) => ranOn(call, old) && hasMoved(call));
        // A mailing that is under way starts further letters, which are new calls.
        const isLateLetter = (call: string): boolean => {
          const [first] = site.ledger.runsOf(call);
          return first?.step === "post" && first.startMs > startedByMs;
        };
        const fresh = [...later, ...earlier.filter(isLateLetter)];
        return [
          ...(await removed),
          ...moved.map((call) => `${call} has changed its deployment`),
          ...fresh.filter((call) => ranOn(call, old)).map((call) => `${call} ran on an old worker`),
        ];
      };
      return { summary: `${names.join(", ")} take the new calls`, finish };
    },
  },
  {
    name: "stopped-node",
    isPlanned: true,
    async strike({ site, expect }) {
      const node = busiest(site, site.cluster.nodes);
      expect({ effects: anyOf(downOf(node.name)) });
      const restarted = site.restartNode(node);
      return { summary: `${node.name} gets SIGTERM`, repair: () => restarted };
    },
  },
  {
    name: "rolling-restart",
    isPlanned: true,
    async strike({ site, expect, load }) {
      expect({ effects: anyOf(downOf("[\\w-]+")) });
      const roll = async (): Promise<void> => {
        for (const node of site.cluster.nodes) {
          if (node.index > 0) await load();
          await site.restartNode(node);
        }
      };
      const rolled = roll();
      return { summary: "the nodes restart, one after the other", repair: () => rolled };
    },
  },
  {
    // As in the upgrade of a node pool, only readiness says when the next host may go.
    name: "replaced-hosts",
    isPlanned: true,
    async strike({ site, expect }) {
      expect({ effects: anyOf(downOf("[\\w-]+")) });
      const replace = async (): Promise<void> => {
        for (const node of site.cluster.nodes) await site.replaceHost(node);
      };
      const replaced = replace();
      return { summary: "the nodes lose their disks, one after the other", repair: () => replaced };
    },
  },
  {
    name: "pinned-leaders",
    isPlanned: true,
    async strike({ site }) {
      const node = busiest(site, site.cluster.nodes);
      await site.involve(node);
      const other = site.cluster.nodes[node.index === 0 ? 1 : 0] as ClusterNode;
      const ids = [...site.involved].map(String);
      const pin = (id: string) => (name: string) =>
        site.operate(`partitions leadership pin ${id} --node ${name}`);
      // One node of the other machine has a replica, and the pin is refused for the rest.
      for (const id of ids) await Promise.any(namesOn(other).map(pin(id)));
      return {
        summary: `the partitions of ${node.name} are pinned to ${other.name}`,
        repair: () => site.operate(`partitions leadership unpin ${ids.join(" ")}`),
      };
    },
  },
  {
    name: "drained-node",
    isPlanned: true,
    async strike({ site, expect }) {
      const node = busiest(site, site.cluster.nodes);
      await site.involve(node);
      // Afterwards, the partitions get their replicas back one after the other.
      expect({ effects: /not all replicas are there/ });
      const names = namesOn(node).join(" ");
      const drained = site.operate(`nodes drain ${names}`);
      const repair = () => drained.then(() => site.operate(`nodes undrain ${names}`));
      return { summary: `${node.name} is drained`, repair };
    },
  },
  {
    // Stet gives the node replicas and leaders by itself. The repair takes it away again.
    name: "new-node",
    isPlanned: true,
    async strike({ site, expect, load }) {
      expect({ effects: anyOf(downOf(NODE_HOSTS.at(-1) ?? "")) });
      const { node, remove } = await site.addNode();
      const share = Math.floor(PARTITIONS / site.cluster.threadCount);
      const rebalance = async (): Promise<void> => {
        let loadedMs = Date.now();
        await until(async () => {
          if (Date.now() - loadedMs > LOAD_INTERVAL_MS) loadedMs = await load().then(Date.now);
          const leaders = await insist(() => site.cluster.leaders());
          const { length } = [...leaders.values()].filter((index) => index === node.index);
          return length < share && `${node.name} leads only ${length} partitions`;
        });
        await site.whenSettled();
        await load();
        await remove();
      };
      const rebalanced = rebalance();
      return { summary: `${node.name} joins, and is removed again`, repair: () => rebalanced };
    },
  },
  {
    name: "frozen-node",
    isPlanned: true,
    async strike({ site, expect }) {
      await sleep(SPARED_AGE_MS);
      const node = busiest(site, site.cluster.nodes);
      expect({ effects: anyOf(downOf(node.name)) });
      const thawed = site.freezeNode(node, FREEZE_MS);
      return { summary: `${node.name} stands still for 4 s`, repair: () => thawed };
    },
  },
];

type Down = Required<Pick<Diagnosis, "cause" | "effects">>;

/** @param name a pattern for the names of the nodes that are down */
export function downOf(name: string): Down {
  const named = `"${name}(?:\\.\\d+)?"\\)`;
  const ofPartitions = "not all replicas are there|No leader is known|metadata has no leader";
  return {
    cause: new RegExp(`^Nodes? (?:N\\d+ \\(${named},? )+(?:is|are) down`),
    effects: new RegExp(`${ofPartitions}|${named} (?:\\w+ starting|\\w+ not report)`),
  };
}

/** A planned stop can be so short that health never sees it. */
export function anyOf({ cause, effects }: Down): RegExp {
  return new RegExp(`${cause.source}|${effects.source}`);
}

/** Returns the node or worker through which the most steps run, so that a kill cuts some off. */
export function busiest<T extends { readonly name: string }>(
  site: Site,
  candidates: readonly T[],
): T {
  const running = site.ledger.running();
  const load = ({ name }: T): number =>
    running.filter(({ node, worker }) => node === name || worker === name).length;
  return candidates.reduce((most, each) => (load(each) > load(most) ? each : most));
}
