/** In these events a node breaks by halves. Each names its bound, and what health has to say. */
import { setTimeout as sleep } from "node:timers/promises";
import type { ClusterNode } from "../failover/cluster.ts";
import * as harm from "../failover/harm.ts";
import { keyIn } from "../failover/keys.ts";
import { PATIENCE_MS, poll, until } from "../harness.ts";
import { Client } from "./client.ts";
import { anyOf, busiest, type DayEvent, downOf, type Scene } from "./events.ts";
import type { Diagnosis } from "./health.ts";
import { insist, PARTITIONS, type Site } from "./site.ts";
import { bearer } from "./tokens.ts";
import { chat, resumeChat } from "./users.ts";
import { DEPLOYMENTS } from "./workers.ts";

const HANDED_OVER_MS_MAX = 30_000;
const UNREADY_MS_MAX = 10_000;
const BAD_LINK_MS = 40_000;
const BACK_MS_MAX = 15_000;
/** A node leads again after it has been well for this long. */
const PROBATION_MS = 30_000;
/** The store keeps a value of this size in a file of large values. */
const SAVED_BYTES = 100_000;
/** `faulty.c` reads its control file every 20 ms. */
const FAULT_NOTICED_MS = 100;
const ADMIN = ["--admin", "http://stet:9070"];

/** These nodes have been unfit since their start, so a relapse would double their probation. */
const wereUnfit = new Set<ClusterNode>();

interface Unfitness {
  readonly name: string;
  /** This follows the node's name in the summary. */
  readonly summary: string;
  /** Health has to give this reason. */
  readonly reason: string;
  /** These problems are true as well, for the node with this name. */
  effects?(name: string): RegExp;
  /** No call of any counter may take longer. */
  readonly servedWithinMs?: number;
  /** Health is read from the first node, so a fault of the link spares that one. */
  readonly isOfLink?: true;
  harm(site: Site, node: ClusterNode): harm.Mend;
  /** Is called before the harm, and returns a check for the end of the event. */
  witness?(scene: Scene): Promise<() => Promise<readonly string[]>>;
}

/** The node has to lead nothing within 30 s. No client resends, and no step may repeat. */
function unfit(fault: Unfitness): DayEvent {
  return {
    name: fault.name,
    isHalfBroken: true,
    ...(fault.isOfLink && { probesFirstNode: true }),
    async prepare(site) {
      if (wereUnfit.size === 0) return;
      for (const node of wereUnfit) await site.restartNode(node);
      wereUnfit.clear();
    },
    async strike(scene) {
      const { site, expect, note } = scene;
      const { cluster } = site;
      const check = await fault.witness?.(scene);
      const node = busiest(site, cluster.nodes.slice(fault.isOfLink ? 1 : 0));
      await site.involve(node);
      wereUnfit.add(node);
      const effects = fault.effects?.(node.name);
      expect({
        cause: new RegExp(`"${node.name}(?:\\.\\d+)?"\\): .*${fault.reason}`),
        ...(effects && { effects }),
        probationMs: PROBATION_MS,
      });
      const struck = fault.isOfLink && watchBadLink(scene, node);
      const mend = fault.harm(site, node);
      const handedOver = within(
        HANDED_OVER_MS_MAX,
        `${node.name} leads nothing`,
        note,
        async () => {
          const leaders = [...(await cluster.leaders()).values()];
          return leaders.length === PARTITIONS && !leaders.includes(node.index);
        },
      );
      return {
        summary: `${node.name} ${fault.summary}`,
        ...(fault.servedWithinMs && { servedWithinMs: fault.servedWithinMs }),
        repair: () => Promise.all([handedOver, struck]).then(mend),
        finish: async () => (await Promise.all([handedOver, struck ?? [], check?.() ?? []])).flat(),
      };
    },
  };
}

/**
 * A bad link lets the node fall silent before it is judged, which counts as a short freeze. Its own
 * callers may get a 503, and the balancer has to drop it. Resolves when the fault has lasted long
 * enough to show that the other nodes serve all keys.
 */
async function watchBadLink({ site, note }: Scene, node: ClusterNode): Promise<readonly string[]> {
  const endSilence = site.noteSilence(node);
  const isUnready = async () => (await statusOf(node, "ready")) === 503;
  const [findings] = await Promise.all([
    within(HANDED_OVER_MS_MAX, `${node.name} is not ready`, note, isUnready).finally(endSilence),
    sleep(BAD_LINK_MS),
  ]);
  return findings;
}

async function statusOf({ addresses }: ClusterNode, probe: string): Promise<number> {
  return (await fetch(`http://${addresses.ingress}/restate/${probe}`)).status;
}

const BEHIND = /replica is far behind|not all replicas are there/;
/** Pings and reports get lost on a bad link, so the node may seem to be down, and cannot write. */
const ofBadLink = (name: string): RegExp =>
  either(
    anyOf(downOf(name)),
    BEHIND,
    /pings were late|keeps breaking|talk through a third/,
    new RegExp(`"${name}(?:\\.\\d+)?"\\): The audit log is unavailable`),
    new RegExp(`"${name}(?:\\.\\d+)?"\\), [^:]+: This node cannot reach the leader`),
  );

export const HALF_BROKEN: readonly DayEvent[] = [
  unfit({
    name: "hung-disk",
    summary: "has a disk that hangs",
    reason: "its disk left a write unfinished",
    effects: () => BEHIND,
    servedWithinMs: 10_000,
    harm: (_, node) => harm.hangDisk(node),
  }),
  unfit({
    name: "slow-disk",
    summary: "takes 500 ms for a sync",
    reason: "its disk takes \\d+ ms for a write",
    effects: () => BEHIND,
    harm: (_, node) => harm.slowDisk(node),
  }),
  unfit({
    name: "thin-link",
    summary: "has a link of 128 kbit/s",
    reason: "its pings were late or lost",
    effects: ofBadLink,
    isOfLink: true,
    servedWithinMs: HANDED_OVER_MS_MAX,
    harm: ({ cluster }, node) => harm.thinLink(cluster, node),
  }),
  unfit({
    name: "lossy-link",
    summary: "loses 20 % of its packets",
    reason: "its pings were late or lost",
    effects: ofBadLink,
    isOfLink: true,
    servedWithinMs: HANDED_OVER_MS_MAX,
    harm: ({ cluster }, node) => harm.losePackets(cluster, node),
  }),
  unfit({
    name: "hidden-deployment",
    summary: "cannot reach the deployment of the counters",
    reason: "it cannot reach deployment \\w+, which the others reach",
    servedWithinMs: 30_000,
    harm(site, node) {
      const [worker] = site.workersOf(DEPLOYMENTS.bystander);
      if (worker === undefined) throw new Error("The counters have no worker");
      return harm.hideDeployment(site.cluster, node, worker.address);
    },
  }),
  unfit({
    name: "wrong-clock",
    summary: "has a clock that is a week ahead",
    reason: "its clock differs from the others",
    effects: () => /The clock of a node differs/,
    harm: (_, node) => harm.advanceClock(node),
    witness: sendDelayedCalls,
  }),
  {
    name: "flipped-bit",
    isHalfBroken: true,
    // A stop writes the store's memory to a table file.
    prepare: (site) => site.restartNode(secondOf(site)),
    async strike({ site, expect }) {
      const node = secondOf(site);
      await site.involve(node);
      expect(damageOf(node, "checksum mismatch"));
      // A compaction that meets the bit ends all writes, and so the process.
      const endOutage = site.noteOutage(node);
      harm.flipBits(node);
      const verify = () => site.stet("partitions", "verify", ...ADMIN);
      const first = verify();
      return {
        summary: `bits flip in table files of ${node.name}`,
        async repair() {
          const { stdout, stderr } = await first;
          const kept = `the node keeps its store, and verify has said: ${stdout}${stderr}`;
          await until(() => !harm.hasReplacedStore(node) && kept);
          await site.whenSettled().then(endOutage);
        },
        async finish() {
          const [before, after] = [await first, await verify()];
          const { stderr: notices } = await site.stet("cluster", "health", ...ADMIN);
          return [
            ...(before.isOk ? ["the damaged replica counted as equal"] : []),
            ...(after.isOk ? [] : [`after the repair: ${after.stdout}${after.stderr}`]),
            ...(notices.includes("has repaired a damaged store") ? [] : ["health names no repair"]),
          ];
        },
      };
    },
  },
  {
    name: "lonely-node",
    isHalfBroken: true,
    async strike({ site, expect, note }) {
      const { network, nodes } = site.cluster;
      const node = busiest(site, nodes.slice(1));
      await site.involve(node);
      expect(downOf(node.name));
      const endOutage = site.noteOutage(node);
      network.cut(node.index);
      const unready = within(
        UNREADY_MS_MAX,
        `${node.name} is alive and not ready`,
        note,
        async () =>
          (await statusOf(node, "ready")) === 503 && (await statusOf(node, "health")) === 200,
      );
      return {
        summary: `${node.name} loses both peers, but not the balancer`,
        repair: () => unready.then(() => network.heal(node.index)).then(endOutage),
        finish: () => unready,
      };
    },
  },
  {
    name: "slow-names",
    isHalfBroken: true,
    async strike({ site, expect }) {
      const { cluster, names } = site;
      if (names === undefined) throw new Error("The site has no name server");
      for (const node of cluster.nodes) await site.involve(node);
      expect({
        cause: /cannot connect to another one.*\.mesh/,
        effects: either(anyOf(downOf("[\\w-]+")), /too few replicas are up/),
      });
      const endOutages = cluster.nodes.map((node) => site.noteOutage(node));
      const mendNames = harm.slowLookUps(names);
      const back = sleep(harm.NETWORK_AWAY_MS).then(harm.cutAllLinks(cluster));
      const repair = async (): Promise<void> => {
        await back;
        for (const end of endOutages) end();
        // The cluster has to come back while look-ups are still slow.
        await cluster.waitUntilSettled();
        mendNames();
      };
      return {
        summary: "look-ups take 1.5 s, and the network is away for 12 s",
        servedWithinMs: harm.NETWORK_AWAY_MS + BACK_MS_MAX,
        repair,
      };
    },
  },
  failingReads(),
];

/** Chats save large values, which one node then cannot read. All of them have to go on. */
function failingReads(): DayEvent {
  const deployment = DEPLOYMENTS.balanced;
  // A node replaces its store only so often, and `flipped-bit` strikes the second.
  const nodeOf = ({ cluster }: Site) => cluster.nodes[2] as ClusterNode;
  let names: readonly string[] = [];
  return {
    name: "failing-reads",
    isHalfBroken: true,
    async prepare(site) {
      const [client, label] = [new Client(site), `saved${Date.now()}`];
      names = Array.from({ length: PARTITIONS }, (_, at) => keyIn(at, PARTITIONS, label));
      await Promise.all(names.map((name) => chat({ client, deployment, name }, [SAVED_BYTES])));
      // A stop writes the store's memory to files, and empties the caches.
      await site.restartNode(nodeOf(site));
    },
    async strike({ site, client, expect, note }) {
      const node = nodeOf(site);
      await site.involve(node);
      expect(damageOf(node, "Input/output error"));
      // The node's restart breaks its callers' connections, but may repeat no step.
      site.hasLostNode = true;
      const mend = harm.failReads(node);
      await sleep(FAULT_NOTICED_MS);
      for (const name of names) {
        client.start(() => resumeChat({ client, deployment, name }, SAVED_BYTES));
      }
      const served = within(HANDED_OVER_MS_MAX, "all saved chats have answered", note, async () =>
        names.every((name) => !client.open.includes(`${name}.1`)),
      );
      const replaced = within(PATIENCE_MS, `${node.name} has a new store`, note, async () =>
        harm.hasReplacedStore(node),
      );
      return {
        summary: `${node.name} cannot read its files of large values`,
        async repair() {
          await replaced.then(mend);
          await insist(() => site.whenSettled());
        },
        finish: async () => [...(await served), ...(await replaced)],
      };
    },
  };
}

/** A replica that meets the error stops, and health says so. */
function damageOf({ name }: ClusterNode, error: string): Diagnosis {
  return {
    cause: new RegExp(`"${name}"\\).*(?:store is damaged|damaged store)`),
    effects: either(anyOf(downOf(name)), BEHIND, new RegExp(`"${name}"\\).*${error}`)),
  };
}

function secondOf({ cluster }: Site): ClusterNode {
  return cluster.nodes[1] as ClusterNode;
}

function either(...patterns: readonly RegExp[]): RegExp {
  return new RegExp(patterns.map(({ source }) => source).join("|"));
}

/** Waits until `goal` holds, and tells how long that took. Returns a finding if it was too long. */
async function within(
  timeoutMs: number,
  goal: string,
  note: Scene["note"],
  holds: () => Promise<boolean>,
): Promise<readonly string[]> {
  const startMs = performance.now();
  const isMissed = await poll(() => holds().then((it) => !it && goal, String), { timeoutMs });
  const tookMs = performance.now() - startMs;
  if (isMissed === false) note(`${goal} after ${(tookMs / 1_000).toFixed(1)} s`);
  return isMissed === false && tookMs <= timeoutMs ? [] : [`not in ${timeoutMs} ms: ${goal}`];
}

/** Gives each partition a call that is due in three days. The check finds those that have run. */
async function sendDelayedCalls({ site }: Scene): Promise<() => Promise<readonly string[]>> {
  const label = `later${Date.now()}`;
  const keys = Array.from({ length: PARTITIONS }, (_, at) => keyIn(at, PARTITIONS, label));
  const add = async (key: string, suffix = ""): Promise<string> => {
    const url = `http://stet:8080/${DEPLOYMENTS.bystander.prefix}Counter/${key}/add${suffix}`;
    const answer = await fetch(url, { method: "POST", headers: bearer(site.tokens?.backend) });
    if (!answer.ok) throw new Error(`${url}: ${answer.status} ${await answer.text()}`);
    return await answer.text();
  };
  await Promise.all(keys.map((key) => add(key, "/send?delay=3d")));
  return async () => {
    const counts = await Promise.all(keys.map((key) => add(key)));
    return keys.filter((_, at) => counts[at] !== "1").map((key) => `${key} was called days early`);
  };
}
