/**
 * The console's queries to partitions. A partition's leader computes each response from its own
 * state.
 */

import type { Clock } from "#base/clock";
import { decodeJson } from "#base/json-bytes";
import type { ViewReader } from "#core/api-types/answered-calls";
import type { InvocationView } from "#core/api-types/views";
import type { InvocationId } from "#core/model/index";
import type { InspectedPartition, Inspector, InspectorClient } from "#runtime/partition/index";
import type { SchemaSnapshot } from "#runtime/schema/index";
import { countSleepsByEndMinute, type SleepCountsQuery } from "./coming-timers.ts";
import { describeListRows } from "./describe-list-rows.ts";
import { type FieldMatchQuery, findFieldMatches } from "./field-matches.ts";
import { type InspectorContext, viewInvocation } from "./invocation-view.ts";
import {
  findSteps,
  type JournalQuery,
  readStepPayload,
  type StepPayloadQuery,
  type StepsQuery,
  viewJournal,
} from "./journal-view.ts";
import { compareRerunState, type RerunStateQuery } from "./kept-state.ts";
import { KeyQueueCache } from "./key-queue.ts";
import { countExpiringObjects, type ObjectExpiryQuery } from "./object-expiry.ts";
import { listObjects, type ObjectPageQuery } from "./object-list.ts";
import {
  type ObjectViewQuery,
  readStateValue,
  type StateValueQuery,
  viewObject,
} from "./object-view.ts";
import { type PayloadSummaryQuery, readPayloadSummaries } from "./payload-summaries.ts";
import { type StateHistoryQuery, viewStateHistory } from "./state-history.ts";
import {
  findOffsetOfLastAppends,
  type LastAppendsQuery,
  listStreams,
  type StreamPageQuery,
  viewStream,
} from "./stream-view.ts";
import { type InvocationTimingQuery, readInvocationTimings } from "./time-spent.ts";
import { type PayloadsQuery, readWholePayloads } from "./whole-payloads.ts";

/**
 * The request type of each query that the admin API sends to partition leaders, by name. Nodes of
 * different versions query each other, so fields may only be added.
 */
export interface InspectorQueries {
  readonly "console.invocation": { readonly id: InvocationId };
  readonly "console.lines": { readonly ids: readonly InvocationId[] };
  readonly "console.expiry": ObjectExpiryQuery;
  readonly "console.timers": SleepCountsQuery;
  readonly "console.about": PayloadSummaryQuery;
  readonly "console.field-matches": FieldMatchQuery;
  readonly "console.journal": JournalQuery;
  readonly "console.payload": StepPayloadQuery;
  readonly "console.payloads": PayloadsQuery;
  readonly "console.steps": StepsQuery;
  readonly "console.times": { readonly id: InvocationId };
  readonly "console.sampled-times": InvocationTimingQuery;
  readonly "console.state-history": StateHistoryQuery;
  readonly "console.kept-state": RerunStateQuery;
  readonly "console.objects": ObjectPageQuery;
  readonly "console.object": ObjectViewQuery;
  readonly "console.state-value": StateValueQuery;
  readonly "console.streams": StreamPageQuery;
  readonly "console.stream": { readonly id: InvocationId };
  readonly "console.last-appends": LastAppendsQuery;
}

type Answers = {
  readonly [Name in keyof InspectorQueries]: (
    partition: InspectedPartition,
    query: InspectorQueries[Name],
    context: InspectorContext,
  ) => Promise<unknown>;
};

const ANSWERS: Answers = {
  "console.invocation": (partition, { id }, context) => viewInvocation(partition, id, context),
  "console.lines": describeListRows,
  "console.expiry": countExpiringObjects,
  "console.timers": countSleepsByEndMinute,
  "console.about": readPayloadSummaries,
  "console.field-matches": findFieldMatches,
  "console.journal": viewJournal,
  "console.payload": readStepPayload,
  "console.payloads": readWholePayloads,
  "console.steps": findSteps,
  "console.times": (partition, { id }, context) =>
    readInvocationTimings(partition, { ids: [id] }, context),
  "console.sampled-times": readInvocationTimings,
  "console.state-history": viewStateHistory,
  "console.kept-state": compareRerunState,
  "console.objects": listObjects,
  "console.object": viewObject,
  "console.state-value": readStateValue,
  "console.streams": listStreams,
  "console.stream": viewStream,
  "console.last-appends": findOffsetOfLastAppends,
};

/** Creates the inspectors for all queries, to be registered with the partitions of a node. */
export function createInspectors(
  clock: Clock,
  schema: () => SchemaSnapshot,
  traceOf?: InspectorContext["traceOf"],
  cluster?: Pick<InspectorContext, "coordinators" | "isHeld">,
): ReadonlyMap<string, Inspector> {
  const answers = Object.entries(ANSWERS) as [string, Answers[keyof Answers]][];
  const queues = new KeyQueueCache(clock);
  return new Map(
    answers.map(([name, answer]) => [
      name,
      async (partition, query) => {
        const context = { nowMs: Math.floor(clock.nowMs()), schema: schema(), queues, traceOf };
        const { hidesPlaces, limits } = query as Pick<InspectorContext, "hidesPlaces" | "limits">;
        return answer(partition, query as never, { ...context, ...cluster, hidesPlaces, limits });
      },
    ]),
  );
}

/**
 * Maximum wait for a leader, for queries that only add detail to another response. Leaders of
 * earlier versions refuse an unknown query as if they were not the leader.
 */
const LEADER_TIMEOUT_MS: Readonly<Partial<Record<keyof InspectorQueries, number>>> = {
  "console.about": 0,
  "console.timers": 0,
  "console.sampled-times": 0,
  "console.lines": 1_000,
  "console.times": 2_000,
  "console.payloads": 2_000,
  "console.state-history": 2_000,
  "console.kept-state": 2_000,
};

/**
 * Sends a query to the leader of a partition. Resolves with undefined if the leader found nothing.
 */
export function queryPartition<Name extends keyof InspectorQueries>(
  inspection: InspectorClient,
  name: Name,
  { partitionId, ...query }: InspectorQueries[Name] & { readonly partitionId: number },
): Promise<Uint8Array | undefined> {
  return inspection.inspect({
    partitionId,
    name,
    request: query,
    leaderTimeoutMs: LEADER_TIMEOUT_MS[name],
  });
}

/** Returns a function that reads an invocation's view from the leader of its partition. */
export function viewReaderOf(
  inspection: InspectorClient,
): ViewReader<InvocationId, InvocationView> {
  return async (id) => {
    const request = { partitionId: inspection.partitionOf(id), id };
    const view = await queryPartition(inspection, "console.invocation", request);
    return view && decodeJson<InvocationView>(view);
  };
}
