/**
 * The console's queries to partitions. A partition's leader computes each response from its own
 * state.
 */
import type { Clock } from "#base/clock";
import type { InvocationId } from "#core/model/index";
import type { InspectedPartition, Inspector, PartitionInspection } from "#runtime/partition/index";
import type { SchemaSnapshot } from "#runtime/schema/index";
import { type AboutQuestion, readAboutLines } from "./about-lines.ts";
import { countTimers, type TimersQuestion } from "./coming-timers.ts";
import { describeLines } from "./describe-lines.ts";
import { type Moment, viewInvocation } from "./invocation-view.ts";
import {
  findSteps,
  type JournalQuestion,
  type PayloadQuestion,
  readPayload,
  type StepsQuestion,
  viewJournal,
} from "./journal-view.ts";
import { compareKeptState, type KeptStateQuestion } from "./kept-state.ts";
import { KeyQueues } from "./key-queue.ts";
import { countExpiring, type ExpiryQuestion } from "./object-expiry.ts";
import { listObjects, type ObjectsQuestion } from "./object-list.ts";
import {
  type ObjectQuestion,
  readStateValue,
  type StateValueQuestion,
  viewObject,
} from "./object-view.ts";
import { type HistoryQuestion, viewStateHistory } from "./state-history.ts";
import {
  findLastAppends,
  type LastAppendsQuestion,
  listStreams,
  type StreamsQuestion,
  viewStream,
} from "./stream-view.ts";
import { readTimeSpent, type TimesQuestion } from "./time-spent.ts";
import { type PayloadsQuestion, readWholePayloads } from "./whole-payloads.ts";

/**
 * The request of each query, by name. Nodes of different versions query each other, so fields may
 * only be added.
 */
export interface Questions {
  readonly "console.invocation": { readonly id: InvocationId };
  readonly "console.lines": { readonly ids: readonly InvocationId[] };
  readonly "console.expiry": ExpiryQuestion;
  readonly "console.timers": TimersQuestion;
  readonly "console.about": AboutQuestion;
  readonly "console.journal": JournalQuestion;
  readonly "console.payload": PayloadQuestion;
  readonly "console.payloads": PayloadsQuestion;
  readonly "console.steps": StepsQuestion;
  readonly "console.times": { readonly id: InvocationId };
  readonly "console.sampled-times": TimesQuestion;
  readonly "console.state-history": HistoryQuestion;
  readonly "console.kept-state": KeptStateQuestion;
  readonly "console.objects": ObjectsQuestion;
  readonly "console.object": ObjectQuestion;
  readonly "console.state-value": StateValueQuestion;
  readonly "console.streams": StreamsQuestion;
  readonly "console.stream": { readonly id: InvocationId };
  readonly "console.last-appends": LastAppendsQuestion;
}

type Answers = {
  readonly [Name in keyof Questions]: (
    partition: InspectedPartition,
    question: Questions[Name],
    moment: Moment,
  ) => Promise<unknown>;
};

const ANSWERS: Answers = {
  "console.invocation": (partition, { id }, moment) => viewInvocation(partition, id, moment),
  "console.lines": describeLines,
  "console.expiry": countExpiring,
  "console.timers": countTimers,
  "console.about": readAboutLines,
  "console.journal": viewJournal,
  "console.payload": readPayload,
  "console.payloads": readWholePayloads,
  "console.steps": findSteps,
  "console.times": (partition, { id }, moment) => readTimeSpent(partition, { ids: [id] }, moment),
  "console.sampled-times": readTimeSpent,
  "console.state-history": viewStateHistory,
  "console.kept-state": compareKeptState,
  "console.objects": listObjects,
  "console.object": viewObject,
  "console.state-value": readStateValue,
  "console.streams": listStreams,
  "console.stream": viewStream,
  "console.last-appends": findLastAppends,
};

/** Creates the inspectors for all queries, to be registered with the partitions of a node. */
export function createInspectors(
  clock: Clock,
  schema: () => SchemaSnapshot,
  traceOf?: Moment["traceOf"],
  cluster?: Pick<Moment, "homes" | "isHeld">,
): ReadonlyMap<string, Inspector> {
  const answers = Object.entries(ANSWERS) as [string, Answers[keyof Answers]][];
  const queues = new KeyQueues(clock);
  return new Map(
    answers.map(([name, answer]) => [
      name,
      async (partition, question) => {
        const moment = { nowMs: Math.floor(clock.nowMs()), schema: schema(), queues, traceOf };
        const { hidesPlaces, limits } = question as Pick<Moment, "hidesPlaces" | "limits">;
        return answer(partition, question as never, { ...moment, ...cluster, hidesPlaces, limits });
      },
    ]),
  );
}

/**
 * Maximum wait for a leader, for queries that only add detail to another response. Leaders of
 * earlier versions refuse an unknown query as if they were not the leader.
 */
const PATIENCE_MS: Readonly<Partial<Record<keyof Questions, number>>> = {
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
export function ask<Name extends keyof Questions>(
  inspection: PartitionInspection,
  name: Name,
  { partitionId, ...question }: Questions[Name] & { readonly partitionId: number },
): Promise<Uint8Array | undefined> {
  return inspection.inspect({
    partitionId,
    name,
    request: question,
    leaderTimeoutMs: PATIENCE_MS[name],
  });
}
