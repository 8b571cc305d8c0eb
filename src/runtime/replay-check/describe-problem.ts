/** Describes in words how new code diverges from the recorded steps of a call. */

import type { ReplayedStep, ReplayProblem } from "#core/api-types/replay-check";
import { decodeEntryDetails, traitsOfCommand } from "#core/journal/index";
import type { InvocationId, JournalEntry } from "#core/model/index";
import { type RecordedCall, replayStepsOf } from "./recorded-call.ts";
import type { ReplayDifference } from "./verdict.ts";

/** The problem that a replay found in one call. */
export interface ReplayFinding {
  /**
   * Grouping key: calls with the same problem have the same key, even if their values and ids
   * differ.
   */
  readonly sort: string;
  readonly details: Omit<ReplayProblem, "example" | "count">;
}

export function describeReplayProblem(
  { id, entries }: Pick<RecordedCall, "id" | "entries">,
  { step, message, attempted: taken, hasThrown }: ReplayDifference,
): ReplayFinding {
  // A difference at step 0, the input, concerns the whole call, so no step is named.
  const entry = step === undefined || step === 0 ? undefined : replayStepsOf(entries)[step];
  if (entry === undefined) {
    const problem = `${step === undefined ? "after the last step: " : ""}${message.trim()}`;
    return { sort: problem, details: { problem, step } };
  }
  const recorded = stepOf(id, entry);
  const attempted = taken && {
    kind: traitsOfCommand(taken.type)?.kind ?? "other",
    name: taken.name,
  };
  // If the steps are of different kinds, write our own message, since the SDKs' message swaps the
  // recorded and the attempted step.
  const isOtherKind = attempted !== undefined && attempted.kind !== recorded.kind && !hasThrown;
  const reason = isOtherKind ? insteadOf(attempted) : message.trim();
  return {
    sort: `${step} ${recorded.kind} ${attempted?.kind} ${hasThrown ? reason : ""}`,
    details: {
      problem: `step ${step} (${inWords(recorded)}): ${reason}`,
      step,
      recorded,
      attempted,
    },
  };
}

function stepOf(id: InvocationId, entry: JournalEntry): ReplayedStep {
  const { kind, name, target } = decodeEntryDetails(id, entry);
  const called = target === undefined ? "" : `${target.service}/${target.handler ?? "run"}`;
  return { kind: kind === "completion" ? "other" : kind, name: name || called };
}

function insteadOf(attempted: ReplayedStep): string {
  return attempted.kind === "output"
    ? "The handler now returns, or throws a terminal error, before this step"
    : `The handler now takes another step here: ${inWords(attempted)}`;
}

function inWords({ kind, name }: ReplayedStep): string {
  return `${kind.replaceAll("-", " ")}${name === "" ? "" : ` "${name}"`}`;
}
