// Nodes without a cluster in virtual time. Varied by the seed: how many there are, whom each one
// names, when they start, how long messages take, who cannot reach whom, who crashes and comes
// back. Real are the search, the choice of the founder, and what they say to each other.
import { ClusterError } from "#base/cluster-error";
import { NOOP_CONDITIONS } from "#base/conditions";
import type { Logger } from "#base/logger";
import type { NodeCallsByAddress } from "#transport";
import { ClusterSearch } from "../../cluster/membership/cluster-search.ts";
import { INTRODUCE_SERVICE, JOIN_SERVICE } from "../../cluster/membership/first-contact.ts";
import {
  FounderElection,
  type NodeIntroduction,
  type ProvisioningMode,
} from "../../cluster/membership/founder-choice.ts";
import { type SimProcess, SimWorld } from "./sim-world.ts";

/** How nodes come together. */
export interface FormationPlan {
  readonly nodes: readonly {
    /** Nodes that it names, by index. */
    readonly seeds: readonly number[];
    readonly startsAtMs: number;
    /** It crashes then, and starts again a little later. */
    readonly crashesAtMs?: number;
    /** With that crash it loses its disk, and is cut off from all others for so long. */
    readonly isolatedMs?: number;
    readonly provisioning: ProvisioningMode;
  }[];
  /** Pairs of which the first cannot reach the second. */
  readonly cut: readonly (readonly [number, number])[];
}

/** What came of it. */
export interface FormationResult {
  /** Node that created the cluster of each node, by index; undefined for one without. */
  readonly founders: readonly (number | undefined)[];
  readonly tookMs: number;
}

const ABSENCE_MS = 60_000;
const silent: Logger = {
  error: () => undefined,
  warn: () => undefined,
  info: () => undefined,
  debug: () => undefined,
  child: () => silent,
};

/** Runs a plan until every node has a cluster, or the time is over. */
export async function runFormation(
  seed: number,
  plan: FormationPlan,
  limitMs = 280_000,
): Promise<FormationResult> {
  const world = new SimWorld(seed);
  const network = new FormationNetwork(world, plan);
  for (const [i, { startsAtMs, crashesAtMs, isolatedMs }] of plan.nodes.entries()) {
    world.after(startsAtMs, () => network.start(i));
    if (crashesAtMs === undefined) continue;
    world.after(crashesAtMs, () => {
      network.crash(i);
      if (isolatedMs !== undefined) network.isolate(i, isolatedMs);
    });
    world.after(crashesAtMs + world.random.between(100, 5_000), () => network.start(i));
  }
  const founders = () => plan.nodes.map((_, i) => network.founderOf(i));
  const lastCrashMs = Math.max(0, ...plan.nodes.map(({ crashesAtMs = 0 }) => crashesAtMs));
  const isOver = (): boolean =>
    world.nowMs > lastCrashMs && founders().every((founder) => founder !== undefined);
  await world.runUntil(isOver, limitMs).catch(() => undefined);
  return { founders: founders(), tookMs: world.nowMs };
}

interface FormingNode {
  readonly process: SimProcess;
  readonly choice: FounderElection;
}

class FormationNetwork {
  readonly #world: SimWorld;
  readonly #plan: FormationPlan;
  readonly #running = new Map<number, FormingNode>();
  /** What is on disk: who created the cluster of a node. */
  readonly #founders = new Map<number, number>();
  readonly #isolated = new Set<number>();

  constructor(world: SimWorld, plan: FormationPlan) {
    this.#world = world;
    this.#plan = plan;
  }

  founderOf(i: number): number | undefined {
    return this.#founders.get(i);
  }

  crash(i: number): void {
    this.#running.get(i)?.process.kill();
    this.#running.delete(i);
  }

  /** Takes its disk, and all its connections for a while. */
  isolate(i: number, durationMs: number): void {
    this.#founders.delete(i);
    this.#isolated.add(i);
    this.#world.after(durationMs, () => this.#isolated.delete(i));
  }

  start(i: number): void {
    if (this.#running.has(i)) return;
    const process = this.#world.process();
    const { clock, scheduler } = process;
    const { seeds, provisioning } = this.#plan.nodes[i] ?? { seeds: [], provisioning: "never" };
    const self = { nodeName: `n${i}`, directoryId: `d${i}`, address: `${i}`, provisioning };
    const choice = new FounderElection({ clock, silenceMs: ABSENCE_MS, self: () => self });
    this.#running.set(i, { process, choice });
    if (this.#founders.has(i)) return;
    const search = new ClusterSearch({
      calls: this.#callsOf(i, process),
      seedAddresses: seeds.map(String),
      registration: { nodeName: self.nodeName } as never,
      choice,
      clock,
      scheduler,
      logger: silent,
      conditions: NOOP_CONDITIONS,
      initializationMs: 5 * ABSENCE_MS,
      nameTakenMs: 10_000,
      downMs: 1_500,
      strangerMs: ABSENCE_MS,
      isOver: () => false,
    });
    search.run().then(
      (reply) => {
        if (process.isAlive) this.#founders.set(i, Number(reply?.clusterFingerprint ?? i));
      },
      () => undefined,
    );
  }

  #callsOf(from: number, caller: SimProcess): NodeCallsByAddress {
    const { random } = this.#world;
    return {
      callAddress: ({ address, service }, payload, { timeoutMs }) =>
        new Promise((resolve, reject) => {
          const to = Number(address);
          const fail = (code: "NODE_UNREACHABLE" | "CALL_TIMED_OUT"): void =>
            reject(new ClusterError(code, code === "NODE_UNREACHABLE" ? "ECONNREFUSED" : address));
          caller.after(timeoutMs, () => fail("CALL_TIMED_OUT"));
          const isCut =
            this.#isolated.has(from) ||
            this.#isolated.has(to) ||
            this.#plan.cut.some(([a, b]) => a === from && b === to);
          if (isCut) return;
          this.#world.after(random.between(1, 300), () => {
            const target = this.#running.get(to);
            if (target === undefined) return void caller.after(1, () => fail("NODE_UNREACHABLE"));
            try {
              const reply = this.#answer(to, service, payload);
              caller.after(random.between(1, 300), () => resolve(reply));
            } catch (error) {
              caller.after(1, () => reject(error));
            }
          });
        }),
    };
  }

  #answer(to: number, service: string, payload: Uint8Array): Uint8Array {
    const founder = this.#founders.get(to);
    const encode = (value: unknown) => new TextEncoder().encode(JSON.stringify(value));
    if (service === INTRODUCE_SERVICE) {
      const introduction = JSON.parse(new TextDecoder().decode(payload)) as NodeIntroduction;
      return encode(
        founder === undefined ? this.#running.get(to)?.choice.answer(introduction) : {},
      );
    }
    if (service !== JOIN_SERVICE || founder === undefined) {
      throw new ClusterError("NOT_PROVISIONED", "None yet");
    }
    return encode({ nodeId: 1, clusterFingerprint: `${founder}`, nodes: [] });
  }
}
