/** Holds the rows of the step table, with the selection and the keys that filter and fold them. */
import { useSignal } from "@preact/signals";
import { useEffect, useMemo } from "preact/hooks";
import type { InvocationView } from "#core/api-types/views";
import type { Journal } from "../../api/run.ts";
import { useShortcuts } from "../../frame/keys.ts";
import { currentView, updateUrlQuery } from "../../frame/router.ts";
import { findFailingStep } from "../../model/failing-step.ts";
import type { Step } from "../../model/step.ts";
import { groupSteps } from "../../model/step-groups.ts";
import { partsOf } from "../../model/step-parts.ts";
import { foldExpectedFanOuts, foldFanOuts, showItems } from "./fan-out-lines.ts";
import {
  buildStepLines,
  findLine,
  mergeRepeatedSteps,
  type StepLine,
  unfoldCalls,
} from "./lines.ts";
import { useUnfoldedCalls } from "./unfolded-calls.ts";

/** @param example the steps of an earlier run, which predict the next ones */
export function useStepLines(
  run: InvocationView,
  journal: Journal,
  steps: readonly Step[],
  example: readonly Step[] | undefined,
) {
  const { attempts, next: gapAt } = journal;
  const { query } = currentView.value;
  const isRaw = query.has("raw");
  const onlyFailed = query.has("failed");
  const isFolded = query.has("repeats");
  const words = query.get("steps") ?? "";
  const unfoldedId = query.get("items");
  const isFiltered = onlyFailed || words !== "";
  const { chosenId, revealedId, close } = useChosenStep(run, journal);
  const calls = useUnfoldedCalls(isRaw);
  const own = useMemo(() => {
    const earlier = run.ended_at === null ? (example ?? []) : [];
    const following = followingIn(isRaw ? earlier : groupSteps(earlier, undefined), journal.steps);
    const next = isRaw ? following : foldExpectedFanOuts(following);
    const { id: runId, waiting_for: waits } = run;
    const all = buildStepLines({ runId, steps, gapAt, waits, next, attempts, words, onlyFailed });
    return isRaw ? all : foldFanOuts(all, run, !isFiltered && gapAt === null);
  }, [run, steps, attempts, example, words, onlyFailed, isRaw]);
  const lines = useMemo(() => {
    const show = (rows: readonly StepLine[]) => showItems(rows, unfoldedId, revealedId);
    const called = new Map([...calls.unfolded.value].map(([id, rows]) => [id, show(rows)]));
    const all = unfoldCalls(show(own), called);
    return isFolded ? mergeRepeatedSteps(all) : all;
  }, [own, isFolded, calls.unfolded.value, unfoldedId, revealedId]);
  const chosen = findLine(lines, chosenId);
  const unfold = (line: StepLine | undefined): void =>
    line?.items ? updateUrlQuery({ items: line.id }) : void calls.unfold(line);
  const fold = (line: StepLine | undefined): void => {
    if (calls.has(line) || (line?.fanOutId ?? line?.id) !== unfoldedId) calls.fold(line);
    else updateUrlQuery({ items: undefined, step: unfoldedId });
  };
  useShortcuts([
    {
      key: "f",
      does: "failed steps only, or all",
      run: () => updateUrlQuery({ failed: onlyFailed ? undefined : "only", step: undefined }),
    },
    {
      key: "g",
      does: "fold steps that repeat",
      run: () => updateUrlQuery({ repeats: isFolded ? undefined : "folded", step: undefined }),
    },
    { key: "ArrowRight", does: "unfold the call or fan-out", run: () => unfold(lines[chosen]) },
    { key: "ArrowLeft", does: "fold it", run: () => fold(lines[chosen]) },
  ]);
  const flip = (line: StepLine) => (calls.has(line) ? fold(line) : unfold(line));
  const ownCount = unfoldedId === null ? own.length : lines.length;
  return {
    lines,
    ownCount,
    isFiltered,
    chosen,
    revealed: findLine(lines, revealedId),
    flip,
    close,
  };
}

/**
 * Returns the step that the URL names, or the failing one until the user makes a choice. Only the
 * failure at the opening counts, so that the panel does not change while somebody types in it.
 */
function useChosenStep(run: InvocationView, { steps }: Journal) {
  const { query } = currentView.value;
  const opening = useSignal(useMemo(() => findFailingStep(run, steps), []));
  const hasChosen = query.has("step") || query.has("again");
  useEffect(() => {
    if (hasChosen) opening.value = undefined;
  }, [hasChosen]);
  const { id, isCause } = (!hasChosen && opening.value) || { id: query.get("step"), isCause: true };
  const close = (): void => {
    opening.value = undefined;
    updateUrlQuery({ step: undefined });
  };
  return { chosenId: isCause ? id : null, revealedId: id, close };
}

/**
 * Predicts a run's next rows: returns those of an earlier, successful run that begin after as many
 * steps as this run has recorded. Omits signals, which come from outside the handler.
 */
function followingIn(earlier: readonly Step[], recorded: readonly Step[]): readonly Step[] {
  const indexes = earlier.flatMap(partsOf).map(({ index }) => index);
  const from = indexes.sort((left, right) => left - right)[recorded.length] ?? Infinity;
  return earlier.filter((row) => (row.group?.lead ?? row).index >= from && row.kind !== "signal");
}
