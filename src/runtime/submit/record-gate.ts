/** The step between a numbered record and its partition, for `Ingest` and for subscriptions. */
import type { Clock } from "#base/clock";
import { hashOfText } from "#core/model/call-template";
import {
  type CallGroup,
  type InvocationId,
  type InvocationRequest,
  RECORD_ORDER,
  type RecordPosition,
} from "#core/model/index";
import {
  changeGroup,
  describeBusySingleton,
  findExcessiveCost,
  type PartitionRule,
  wasRefused,
} from "#core/state-machine/index";
import type { Inspector, PartitionInspection } from "#runtime/partition/index";
import { askLeader } from "#runtime/partition/inspection/inspectors";
import { IngressError, invalidArgument } from "./ingress-error.ts";

/** The partitions as the gate needs them; `PartitionHost` is one. */
export interface GatePartitions extends Pick<PartitionInspection, "inspect" | "partitionOf"> {
  readonly rules: { readonly known: readonly PartitionRule[] | undefined };
}

/** A leader's answer about the id of an invocation or of a group. */
interface IdStatus {
  /** An invocation has this id, so a record with it is a repeat. */
  readonly isTaken: boolean;
  /** That invocation, or the runner of that group, unless it has ended. */
  readonly unfinishedId?: InvocationId | undefined;
}

interface Admitted {
  readonly id: InvocationId;
  readonly offset: number;
  readonly chainMs: number;
  readonly atMs: number;
}

const INSPECTOR = "records.id-status";
/** The gate remembers the last record of so many groups, for half as long as their homes do. */
const RECENT_MAX = 20_000;
const RECENT_MS = RECORD_ORDER.waitMs / 2;

export const GATE_INSPECTORS: Readonly<Record<string, Inspector>> = {
  [INSPECTOR]: async ({ readStored }, request) =>
    readStored((state): IdStatus => {
      const id = request as InvocationId;
      const status = state.invocations.get(id);
      if (status?.kind === "completed") return { isTaken: !wasRefused(status) };
      if (status !== undefined) return { isTaken: true, unfinishedId: id };
      return { isTaken: false, unfinishedId: state.groups.get(id)?.runner?.id };
    }),
};

/**
 * Once a record is durable, it waits for its limits and its group, since its sender has moved on.
 * So the gate refuses beforehand what waiting cannot help: a cost that can never fit, and a call
 * of a `refuse` singleton that is busy. It also gives each record its position in its group.
 *
 * One gate serves one sender. It does nothing until the cluster has format 6.
 */
export class RecordGate {
  readonly #partitions: GatePartitions;
  readonly #clock: Clock;
  /** The last record of each group and source, oldest first. */
  readonly #recent = new Map<string, Admitted>();
  #source: { readonly name: string; readonly hash: string } | undefined;

  constructor(partitions: GatePartitions, clock: Clock) {
    this.#partitions = partitions;
    this.#clock = clock;
  }

  /** Returns false for nearly all records, which then need no `findRefusal`. */
  mayRefuse(request: InvocationRequest): boolean {
    return refusingGroupOf(request) !== undefined || this.#findExcess(request) !== undefined;
  }

  /** Whether `findRefusal` depends on a record that this gate has admitted a moment ago. */
  followsRecent(request: InvocationRequest): boolean {
    return this.#recentOf(refusingGroupOf(request)) !== undefined;
  }

  /** The records that were admitted before must be durable. A repeat is never refused. */
  async findRefusal(request: InvocationRequest): Promise<IngressError | undefined> {
    const refusal = this.#findExcess(request) ?? (await this.#findBusySingleton(request));
    return refusal && !(await this.#statusOf(request.id)).isTaken ? refusal : undefined;
  }

  /**
   * Notes that a record will be handed over, and returns its position if its group needs one. Call
   * this once for each record, in their order.
   *
   * @param source names the sequence in which the offsets rise
   */
  admit(request: InvocationRequest, source: string, offset: number): RecordPosition | undefined {
    const group = dueGroupOf(request);
    const isOrdered = group?.mode !== "refuse";
    // The calls of one key share a partition with their group, and so keep their order.
    if (group === undefined || (isOrdered && group.isOfKey === true)) return undefined;
    const key = isOrdered ? `${group.id}/${source}` : group.id;
    const recent = this.#recentOf(key);
    // A source that is read again from an earlier offset begins a new chain.
    const last = recent !== undefined && recent.offset < offset ? recent : undefined;
    const sentMs = Math.floor(this.#clock.nowMs());
    const chainMs = last?.chainMs ?? sentMs;
    this.#remember(key, { id: request.id, offset, chainMs, atMs: this.#clock.monotonicMs() });
    if (!isOrdered) return undefined;
    return { source: this.#hashOf(source), offset, sentMs, chainMs, previous: last?.offset };
  }

  #findExcess(request: InvocationRequest): IngressError | undefined {
    const { flow } = request;
    if (flow?.refusable === undefined || flow.cost.length === 0) return undefined;
    const rules = this.#partitions.rules.known;
    if (rules === undefined) {
      throw new IngressError("PARTITION_UNAVAILABLE", "The node has not read the rules yet");
    }
    const problem = findExcessiveCost(rules, request);
    return problem === undefined ? undefined : invalidArgument(problem);
  }

  async #findBusySingleton(request: InvocationRequest): Promise<IngressError | undefined> {
    const groupId = refusingGroupOf(request);
    if (groupId === undefined) return undefined;
    // The last record may be durable, and not have reached its group yet.
    for (const id of [this.#recentOf(groupId)?.id, groupId]) {
      const unfinishedId = id && (await this.#statusOf(id)).unfinishedId;
      if (unfinishedId)
        return new IngressError("INVOCATION_CONFLICT", describeBusySingleton(unfinishedId));
    }
    return undefined;
  }

  async #statusOf(id: InvocationId): Promise<IdStatus> {
    const partitionId = this.#partitions.partitionOf(id);
    return await askLeader(this.#partitions, { partitionId, name: INSPECTOR, request: id });
  }

  #recentOf(key: string | undefined): Admitted | undefined {
    const found = key === undefined ? undefined : this.#recent.get(key);
    return found && this.#clock.monotonicMs() < found.atMs + RECENT_MS ? found : undefined;
  }

  #remember(key: string, admitted: Admitted): void {
    this.#recent.delete(key);
    this.#recent.set(key, admitted);
    if (this.#recent.size <= RECENT_MAX) return;
    // Removing a tenth at a time keeps the search for the oldest entry short.
    for (const oldest of this.#recent.keys().take(RECENT_MAX / 10)) this.#recent.delete(oldest);
  }

  /** A name may be a user's text of any length, and the partitions store it unencrypted. */
  #hashOf(name: string): string {
    if (this.#source?.name !== name) this.#source = { name, hash: hashOfText(name).slice(0, 16) };
    return this.#source.hash;
  }
}

export function withPosition(
  request: InvocationRequest,
  position: RecordPosition | undefined,
): InvocationRequest {
  return position === undefined ? request : changeGroup(request, { position });
}

/** The id of a record's group, if that is a `refuse` singleton. */
export function refusingGroupOf(request: InvocationRequest): InvocationId | undefined {
  const group = dueGroupOf(request);
  return group?.mode === "refuse" ? group.id : undefined;
}

/** A delayed record enters its group when it is due, in no order and unchecked. */
function dueGroupOf({ flow, executionTimeMs }: InvocationRequest): CallGroup | undefined {
  return flow?.refusable !== undefined && executionTimeMs === undefined ? flow.group : undefined;
}
