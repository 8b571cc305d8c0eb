/** Reads the journal of an invocation, or single payloads from it. */

import { hash } from "node:crypto";
import type { FailedAttempt, JournalView } from "#core/api-types/views";
import { type Step, StepReader } from "#core/journal/index";
import {
  formatRfc3339,
  type InvocationId,
  type InvocationStatus,
  type JournalEntry,
} from "#core/model/index";
import type { InspectedPartition, PartitionState } from "#runtime/partition/index";
import { readStepsInChunks } from "./in-chunks.ts";
import { attemptFailureView, type InspectorContext } from "./invocation-view.ts";
import { stepColumnsOf } from "./step-columns.ts";

export interface JournalQuery {
  readonly id: InvocationId;
  /** Journal index of the first step. */
  readonly from: number;
  readonly limit: number;
  readonly previewBytes: number;
}

export interface StepPayloadQuery {
  readonly id: InvocationId;
  readonly index: number;
  readonly part: "input" | "result";
}

const PREVIEW_BYTES_MAX = 4 * 1024 * 1024;
const ATTEMPTS_MAX = 50;
const COUNTED_ATTEMPTS_MAX = 1_000;
const FOUND_MAX = 10;

/** Returns a page of an invocation's steps, or undefined if there is no such invocation. */
export async function viewJournal(
  partition: InspectedPartition,
  { id, from, limit, previewBytes }: JournalQuery,
  { nowMs }: InspectorContext,
): Promise<JournalView | undefined> {
  const stepsMax = Math.min(limit, Math.ceil(PREVIEW_BYTES_MAX / Math.max(1, 2 * previewBytes)));
  const view = await partition.read((state) => {
    const status = state.invocations.get(id);
    if (status === undefined) return undefined;
    const { entries } = hasNoJournal(status) ? { entries: [] } : state.journals.view(id);
    const steps = readSteps(id, entries).filter(({ index }) => index >= from);
    const epochMs = entries[0]?.appendedAtMs ?? status.metadata.createdAtMs;
    const shown = steps.slice(0, stepsMax);
    return {
      as_of: formatRfc3339(nowMs),
      length: entries.length,
      next: steps[stepsMax]?.index ?? null,
      steps: stepColumnsOf(shown, { epochMs, previewBytes }),
      status,
    };
  });
  if (view === undefined) return undefined;
  const { status, ...answer } = view;
  const attempts = await readFailedAttempts(partition, id, { status });
  return { ...answer, attempts: attempts.slice(-ATTEMPTS_MAX) };
}

function hasEvents(status: InvocationStatus): boolean {
  if (status.kind === "completed") return status.eventCount > 0;
  const started = status.kind === "inboxed" ? status.resumed : status;
  return started !== undefined && "journal" in started && started.journal.eventCount > 0;
}

/**
 * Returns the input or result of a step. Returns undefined if the step does not exist or has no
 * such payload.
 */
export function readStepPayload(
  partition: InspectedPartition,
  { id, index, part }: StepPayloadQuery,
): Promise<Uint8Array | undefined> {
  return partition.read((state) => {
    const status = state.invocations.get(id);
    if (status === undefined || hasNoJournal(status)) return undefined;
    const steps = readSteps(id, state.journals.view(id).entries);
    return steps.find((step) => step.index === index)?.[part];
  });
}

function readSteps(id: InvocationId, entries: readonly JournalEntry[]): readonly Step[] {
  const reader = new StepReader(id);
  // The set removes duplicates: for a result entry, the reader returns a step that is already in
  // the list.
  return [...new Set(entries.flatMap((entry) => reader.add(entry) ?? []))];
}

/**
 * Returns the steps that an invocation took itself, without those that a restart copied. Returns
 * undefined if the invocation is unknown or its journal is not retained.
 */
export function stepsExcludingCopied(state: PartitionState, id: InvocationId) {
  const status = state.invocations.get(id);
  if (status === undefined || hasNoJournal(status)) return undefined;
  const { restartedFrom, createdAtMs } = status.metadata;
  const steps = readSteps(id, state.journals.view(id).entries);
  const isOwn = ({ startMs }: Step) => startMs > createdAtMs;
  return { status, steps: restartedFrom === undefined ? steps : steps.filter(isOwn) };
}

export function hasNoJournal(status: InvocationStatus): boolean {
  return status.kind === "completed" && status.journalLength === 0;
}

export interface StepsQuery {
  readonly id: InvocationId;
  /** Journal index or name of the step. The name of a call is `Service/handler`. */
  readonly step: number | string;
}

export interface FoundStep extends Pick<Step, "index" | "kind" | "name"> {
  readonly isOpen: boolean;
  /** For a signal, the hash of its result, as `stepResultDigestOf` computes it. */
  readonly digest?: string | undefined;
}

/** Returns a hash of a step's value or failure message, for comparing results. */
export function stepResultDigestOf({
  result,
  failure,
}: Partial<Pick<Step, "result" | "failure">>): string {
  if (failure !== undefined) return `failure ${hash("sha256", failure.message)}`;
  return hash("sha256", result ?? "");
}

/** Returns the last few steps that match the index or name. */
export function findSteps(
  partition: InspectedPartition,
  { id, step: wanted }: StepsQuery,
): Promise<readonly FoundStep[]> {
  return partition.read((state) => {
    const status = state.invocations.get(id);
    if (status === undefined || hasNoJournal(status)) return [];
    return readSteps(id, state.journals.view(id).entries)
      .filter(({ index, name, called }) => {
        const target = called?.target && `${called.target.service}/${called.target.handler}`;
        return index === wanted || name === wanted || target === wanted;
      })
      .slice(-FOUND_MAX)
      .map((step) => {
        const { index, kind, name, endMs } = step;
        const digest = kind === "signal" ? stepResultDigestOf(step) : undefined;
        return { index, kind, name, isOpen: endMs === undefined, digest };
      });
  });
}

/**
 * Returns an invocation's latest failed attempts, up to `COUNTED_ATTEMPTS_MAX`, oldest first.
 * @param reader a reader that has already read the journal
 */
export async function readFailedAttempts(
  partition: InspectedPartition,
  id: InvocationId,
  { status, reader }: { readonly status: InvocationStatus; readonly reader?: StepReader },
): Promise<readonly FailedAttempt[]> {
  if (!hasEvents(status)) return [];
  const steps =
    reader ??
    (await readStepsInChunks(id, await partition.read((state) => state.journals.view(id).entries)));
  const attempts: FailedAttempt[] = [];
  const tables = await partition.tables();
  for await (const [, { event, appendedAtMs }] of tables.events(id)) {
    if (event.kind !== "transient-error") continue;
    attempts.push({ at: formatRfc3339(appendedAtMs), ...attemptFailureView(event.cause, steps) });
    if (attempts.length > COUNTED_ATTEMPTS_MAX) attempts.shift();
  }
  return attempts;
}
