import { sleep } from "#async/sleep";
import { createMessage } from "#raft";
import { machineOf } from "../membership/machines.ts";
import type { Membership } from "../membership/membership.ts";
import type { MultiRaft } from "../multiraft/multi-raft.ts";
import type { Replica } from "../multiraft/replica.ts";
import { requestNodeReports } from "../placement/controller.ts";
import { type NodeReport, nodeCanLead } from "../placement/node-report.ts";
import type { NodeBaseResources } from "./node-machinery.ts";

export interface HandoverParts
  extends Pick<NodeBaseResources, "options" | "transport" | "fitness"> {
  readonly multiRaft: MultiRaft;
  readonly membership: Membership;
}

interface Candidate {
  readonly node: number;
  readonly match: number;
}

const POLL_MS = 10;
/**
 * A transfer that has not completed within this time is retried, with the best candidate at that
 * point.
 */
const REPEAT_MS = 300;
/** A node that cannot lead tries this long to hand over, and pauses before it tries again. */
const YIELD = { tryMs: 2_000, pauseMs: 1_000 } as const;

/**
 * Moves this node's leaderships to other nodes, that of the metadata too: when the node stops, and
 * while its disk is full or it is unfit. A transfer needs no write on this node.
 */
export class LeadershipHandover {
  readonly #parts: HandoverParts;
  #isYielding = false;
  #isClosed = false;

  constructor(parts: HandoverParts) {
    this.#parts = parts;
  }

  /** Hands over leaderships for as long as this node cannot lead. */
  yieldIfUnable(): void {
    if (!this.#isYielding && this.#isUnable()) void this.#yield();
  }

  close(): void {
    this.#isClosed = true;
  }

  /**
   * Transfers the leadership of every group that this node leads, concurrently. Resolves when no
   * group with a suitable successor is left, or at the deadline.
   */
  async drain(deadlineMs: number): Promise<void> {
    const { multiRaft, options } = this.#parts;
    const { clock, scheduler } = options;
    const endMs = clock.monotonicMs() + deadlineMs;
    const requestedAtMs = new Map<number, number>();
    let reports: readonly NodeReport[] = [];
    let reportedAtMs = Number.NEGATIVE_INFINITY;
    while (!this.#isClosed) {
      const led = multiRaft
        .replicas()
        .map((replica) => ({ replica, candidates: this.#candidatesOf(replica) }));
      if (clock.monotonicMs() - reportedAtMs >= REPEAT_MS) {
        const nodeIds = led.flatMap(({ candidates }) => candidates.map(({ node }) => node));
        reports = await this.#requestReports([...new Set(nodeIds)]);
        reportedAtMs = clock.monotonicMs();
      }
      const nowMs = clock.monotonicMs();
      const open = led.flatMap(({ replica, candidates }) => {
        const able = candidates.filter(({ node }) => this.#canTakeOver(node, replica, reports));
        const successor = this.#bestOf(able, replica.group);
        return successor === undefined ? [] : [{ replica, successor }];
      });
      // A replica whose core has stepped down tells its state machine only in the next turn.
      const isSteppingDown = led.some(
        ({ replica }) => replica.isLeader && replica.status().role !== "leader",
      );
      if (open.length === 0 && !isSteppingDown) return;
      if (nowMs >= endMs) {
        for (const { replica, successor } of open) this.#abdicate(replica, successor);
        return;
      }
      for (const { replica, successor } of open) {
        if (nowMs - (requestedAtMs.get(replica.group) ?? Number.NEGATIVE_INFINITY) < REPEAT_MS)
          continue;
        requestedAtMs.set(replica.group, nowMs);
        replica.transferLeadership(successor);
      }
      await sleep(scheduler, POLL_MS);
    }
  }

  /**
   * Tells the successor of an unfit node to campaign now. A transfer waits until it has the whole
   * log, which never happens over a link that is too thin for the load. The entries that it lacks
   * are not committed, and their proposers retry them.
   */
  #abdicate(replica: Replica, successor: number): void {
    const { multiRaft, fitness } = this.#parts;
    const { role, term, commit, progress } = replica.status();
    const target = progress.find(({ id }) => replica.nodeOf(id) === successor);
    if (!fitness.unfitness || role !== "leader" || !target || target.match < commit) return;
    const message = { ...createMessage("timeout-now", target.id), from: replica.replicaId, term };
    multiRaft.send(successor, replica.group, message);
  }

  #isUnable(): boolean {
    const { multiRaft, fitness } = this.#parts;
    return !this.#isClosed && (multiRaft.isDiskFull || fitness.unfitness !== undefined);
  }

  async #yield(): Promise<void> {
    this.#isYielding = true;
    while (this.#isUnable()) {
      await this.drain(YIELD.tryMs);
      await sleep(this.#parts.options.scheduler, YIELD.pauseMs);
    }
    this.#isYielding = false;
  }

  /**
   * Reports are newer than pings, which matters when nodes stop together. But they would fill a
   * thin link, so an unfit node goes by the pings.
   */
  #requestReports(nodeIds: readonly number[]): Promise<readonly NodeReport[]> {
    const { transport, fitness } = this.#parts;
    const asked = nodeIds.filter((id) => !fitness.unfitness || !fitness.vitalsOf(id));
    return requestNodeReports(transport, asked, REPEAT_MS);
  }

  #canTakeOver(nodeId: number, replica: Replica, reports: readonly NodeReport[]): boolean {
    const report = reports.find((each) => each.nodeId === nodeId);
    if (report === undefined) {
      const vitals = this.#parts.fitness.vitalsOf(nodeId);
      return vitals?.declines !== true && vitals?.unfitness === undefined;
    }
    const theirs = report.replicas.find(({ partitionId }) => partitionId === replica.partitionId);
    return nodeCanLead(report) && theirs?.isStopped !== true && theirs?.isRestoring !== true;
  }

  /** Returns the live voters on other nodes, if this replica leads. */
  #candidatesOf(replica: Replica): readonly Candidate[] {
    const { membership, transport } = this.#parts;
    const self = membership.self.nodeId;
    // An unfit or full node may have won an election, and never apply enough to act as the leader.
    const leads = replica.isLeader || (this.#isUnable() && replica.leaderNode === self);
    if (!leads || replica.isStopped) return [];
    const { confState, progress } = replica.status();
    return progress.flatMap(({ id, match }) => {
      const node = confState.voters.includes(id) ? replica.nodeOf(id) : undefined;
      return node === undefined || node === self || !transport.isAlive(node) ? [] : { node, match };
    });
  }

  /**
   * Picks the next leader: the candidate with the longest log. It prefers other machines, since a
   * neighbour is probably also stopping, or has the same fault. The group id breaks ties, so that
   * no single node gets all leaderships.
   */
  #bestOf(candidates: readonly Candidate[], group: number): number | undefined {
    const { membership } = this.#parts;
    const neighbours = membership
      .nodes()
      .flatMap((node) => (machineOf(node) === machineOf(membership.self) ? node.nodeId : []));
    const away = candidates.filter(({ node }) => !neighbours.includes(node));
    const open = away.length === 0 ? candidates : away;
    const longest = Math.max(...open.map(({ match }) => match));
    const equals = open.filter(({ match }) => match === longest);
    return equals[group % equals.length]?.node;
  }
}
