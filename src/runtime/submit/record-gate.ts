/**
 * Checks an ingested record, such as a Kafka message, before it is sent to its partition. `Ingest`
 * and subscriptions use this check.
 */
import type { Clock } from "#base/clock";
import { shortHexHashOf } from "#core/model/flow/call-template";
import type {
  CallGroup,
  InvocationId,
  InvocationRequest,
  SourceRecordPosition,
} from "#core/model/index";
import {
  describeBusySingleton,
  findExcessiveCost,
  type PartitionRule,
  withGroupFields,
} from "#core/state-machine/index";
import type { InspectorClient } from "#runtime/partition/index";
import { readIdStatus } from "./id-status.ts";
import { IngressError, invalidArgument } from "./ingress-error.ts";
import { RecentRecords } from "./recent-records.ts";

/** The access to partitions that the gate needs. `PartitionHost` implements it. */
export interface RecordGatePartitions extends Pick<InspectorClient, "inspect" | "partitionOf"> {
  readonly rules: { readonly known: readonly PartitionRule[] | undefined };
}

/**
 * Checks ingested records, such as Kafka messages, before they become durable.
 *
 * Once durable, a record waits for its limits and its call group instead of being refused, since
 * its sender has moved on. So the gate refuses two cases in advance: a cost that can never fit a
 * limit, and a call to a busy singleton in the mode `refuse`. It also gives each record its
 * position in its call group.
 *
 * Each sender has its own gate. The gate does nothing until the cluster has storage format 6.
 */
export class RecordGate {
  readonly #partitions: RecordGatePartitions;
  readonly #clock: Clock;
  readonly #mayReuseOffsets: boolean;
  /** The last admitted record for each call group and record source. */
  readonly #recent: RecentRecords;
  #source: { readonly name: string; readonly hash: string } | undefined;

  /** @param mayReuseOffsets whether a source may give a new record an offset that it has used */
  constructor(
    partitions: RecordGatePartitions,
    clock: Clock,
    { mayReuseOffsets }: { readonly mayReuseOffsets: boolean },
  ) {
    this.#mayReuseOffsets = mayReuseOffsets;
    this.#partitions = partitions;
    this.#clock = clock;
    this.#recent = new RecentRecords(partitions, clock);
  }

  /**
   * Returns true if an ingested record might be refused: its cost can never fit a limit, or it
   * calls a singleton in the mode `refuse`. Nearly all records pass this cheap test, and need no
   * `findRefusal`.
   */
  mayRefuse(request: InvocationRequest): boolean {
    return refusingSingletonIdOf(request) !== undefined || this.#findExcess(request) !== undefined;
  }

  /**
   * Whether this gate recently admitted another record for the same singleton. If so, `findRefusal`
   * depends on that record's outcome.
   */
  followsRecent(request: InvocationRequest): boolean {
    return this.#recent.get(refusingSingletonIdOf(request)) !== undefined;
  }

  /**
   * Returns the reason to refuse a record, if any. All records admitted before it must already be
   * durable. A duplicate is never refused.
   */
  async findRefusal(request: InvocationRequest): Promise<IngressError | undefined> {
    const refusal = this.#findExcess(request) ?? (await this.#findBusySingleton(request));
    return refusal && !(await readIdStatus(this.#partitions, request.id)).isTaken
      ? refusal
      : undefined;
  }

  /**
   * Notes that an ingested record will be submitted, and returns its position if its call group
   * needs that to keep records in order. Call this once for each record, in order.
   *
   * @param source the name of the sequence within which the offsets increase
   */
  admit(
    request: InvocationRequest,
    source: string,
    offset: number,
  ): SourceRecordPosition | undefined {
    const group = dueGroupOf(request);
    const isOrdered = group?.mode !== "refuse";
    // A call group that belongs to one object key needs no record positions: its calls go straight
    // to the group's partition, and so arrive in order.
    if (group === undefined || (isOrdered && group.isOfKey === true)) return undefined;
    const key = isOrdered ? `${group.id}/${this.#hashOf(source)}` : group.id;
    const recent = this.#recent.get(key);
    // If the source is read again from an earlier offset, the record has no predecessor to wait
    // for.
    const last = recent !== undefined && recent.offset < offset ? recent : undefined;
    // Add a timestamp only if the source may reuse offsets. Otherwise the group orders records by
    // offset alone, so a resent old record never counts as newer.
    const sentMs = this.#mayReuseOffsets ? Math.floor(this.#clock.nowMs()) : 0;
    const chainMs = last?.chainMs ?? sentMs;
    this.#recent.set(key, { id: request.id, offset, chainMs });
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
    const groupId = refusingSingletonIdOf(request);
    if (groupId === undefined) return undefined;
    // Also check the last admitted record: it may be durable, but not have reached its singleton
    // group yet.
    for (const id of [this.#recent.get(groupId)?.id, groupId]) {
      const unfinishedId = id && (await readIdStatus(this.#partitions, id)).unfinishedId;
      if (!unfinishedId) continue;
      const shownId = request.flow?.tenant === undefined ? unfinishedId : undefined;
      return new IngressError("INVOCATION_CONFLICT", describeBusySingleton(shownId));
    }
    return undefined;
  }

  /**
   * Hashes a source's name, which may be user text of any length and which the partitions would
   * store unencrypted.
   */
  #hashOf(name: string): string {
    if (this.#source?.name !== name)
      this.#source = { name, hash: shortHexHashOf(name).slice(0, 16) };
    return this.#source.hash;
  }
}

export function withRecordPosition(
  request: InvocationRequest,
  position: SourceRecordPosition | undefined,
): InvocationRequest {
  return position === undefined ? request : withGroupFields(request, { position });
}

/**
 * Returns the id of an ingested record's call group, if that group is a singleton that refuses
 * calls while it is busy.
 */
export function refusingSingletonIdOf(request: InvocationRequest): InvocationId | undefined {
  const group = dueGroupOf(request);
  return group?.mode === "refuse" ? group.id : undefined;
}

/**
 * Returns the group of a record that is due now. A delayed record enters its group later, without
 * ordering or checks.
 */
function dueGroupOf({ flow, executionTimeMs }: InvocationRequest): CallGroup | undefined {
  return flow?.refusable !== undefined && executionTimeMs === undefined ? flow.group : undefined;
}
