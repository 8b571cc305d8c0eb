import type { Clock } from "#base/clock";
import { type ClockComparer, type Membership, machineOf, type ReceivedPing } from "#cluster";
import { describeUnknownTime } from "../health/clock-conditions.ts";
import type { NodeOptions } from "../options.ts";
import { CLOCK_TOLERANCE_MS, type ClockWitnesses } from "./choose-time.ts";
import { GuardedClock } from "./guarded-clock.ts";

/** Collects the clocks that other nodes send with their pings, and guards this node's with them. */
export class PeerClocks implements ClockComparer {
  readonly guarded: GuardedClock;
  readonly #wall: Clock;
  readonly #lostNodes: readonly number[];
  readonly #heard = new Map<number, { readonly atMs: number; readonly ping: ReceivedPing }>();
  #membership: Membership | undefined;

  constructor(wall: Clock, options: Pick<NodeOptions, "lostNodes" | "trustsClock">) {
    this.#wall = wall;
    this.#lostNodes = options.lostNodes ?? [];
    this.guarded = new GuardedClock(wall, () => this.#witnesses(), options.trustsClock);
  }

  read(): ReturnType<ClockComparer["read"]> {
    const { time, aheadMs } = this.guarded.status();
    return { wallMs: this.#wall.nowMs(), isClockConfirmed: aheadMs === 0 && time?.isConfirmed };
  }

  notePing(nodeId: number, ping: ReceivedPing): void {
    this.#heard.set(nodeId, { atMs: this.#wall.monotonicMs(), ping });
    this.guarded.reconsider();
  }

  knowsTime(membership: Membership): boolean {
    this.#membership = membership;
    this.guarded.reconsider();
    return this.guarded.status().time !== undefined;
  }

  describeWait(lastRecords: readonly Uint8Array[]): string {
    return describeUnknownTime(this.#wall, this.#witnesses(), lastRecords);
  }

  /** Machines that are lost for good do not count, nor those before 0.6.0, which tell no time. */
  #witnesses(): ClockWitnesses {
    if (this.#membership === undefined) return { machineCount: Infinity, readings: [] };
    const members = this.#membership
      .nodes()
      .filter((node) => node.storageState !== "gone" && !this.#lostNodes.includes(node.nodeId));
    const machines = Map.groupBy(members, machineOf);
    machines.delete(machineOf(this.#membership.self));
    const ownMs = this.#wall.nowMs() - this.#wall.monotonicMs();
    const readings = [...machines].flatMap(([name, nodes]) => {
      const heard = nodes.flatMap((node) => (node.isAlive && this.#heard.get(node.nodeId)) || []);
      const [newest] = heard.sort((left, right) => right.atMs - left.atMs);
      if (newest !== undefined && newest.ping.vitals === undefined) machines.delete(name);
      if (newest?.ping.vitals === undefined) return [];
      const { wallMs, isClockConfirmed: isConfirmed = false } = newest.ping.vitals;
      const [originMs, { rttMs }] = [wallMs - newest.atMs, newest.ping];
      // A difference may be the delay of a slow ping, or of a first one, which has no round trip.
      const isVague = (rttMs ?? Infinity) > CLOCK_TOLERANCE_MS;
      if (isVague && Math.abs(originMs - ownMs) > CLOCK_TOLERANCE_MS) return [];
      return { name, originMs, errorMs: rttMs ?? 0, isConfirmed };
    });
    return { machineCount: machines.size + 1, readings };
  }
}
