/** Compares the steps of a run with their usual durations. */
import type { HandlerStepStats, StepStats, TimeCategory } from "#core/api-types/views";
import { traitsOfStepKind } from "#core/journal/step-kinds";
import { PERMIT_CALL_NAME, stepGroupKeyOf } from "#core/journal/step-times";
import type { Step } from "./step.ts";

const OUTSIDE: Readonly<Partial<Record<TimeCategory, string>>> = {
  queue: "in the queue",
  between: "between steps",
};
/** A step must exceed its usual duration by more than this to count as slow. */
const SLOWER_MS_MIN = 50;

/** Returns the labels for a step's kind and name. */
export function stepKindAndNameLabels({
  kind,
  name,
}: Pick<StepStats, "kind" | "name">): [string, string] {
  const outside = OUTSIDE[kind];
  if (outside !== undefined) return ["", outside];
  if (kind === "call" && name === PERMIT_CALL_NAME) return ["", "waiting for a permit"];
  return [traitsOfStepKind(kind).word ?? kind, name || (kind === "signal" ? "awakeable" : "")];
}

export function findUsualStepTiming(
  usual: HandlerStepStats | null | undefined,
  step: Step | undefined,
): StepStats | undefined {
  if (!usual || step === undefined) return undefined;
  if (step.group !== undefined) return findUsualStepTiming(usual, step.group.lead);
  const { kind, called } = step;
  const isAwakeable = kind === "signal" && step.name.startsWith("sign_");
  const own = isAwakeable ? "awakeable" : step.name;
  const group = stepGroupKeyOf({
    kind,
    name: called ? `${called.service} / ${called.handler}` : own,
  });
  return usual.steps.find((each) => {
    const [word, name] = stepKindAndNameLabels(each);
    return word === kind && stepGroupKeyOf({ kind, name }) === group;
  });
}

export function isSlowerThanUsual(tookMs: number, usualMs: number | null | undefined): boolean {
  return typeof usualMs === "number" && tookMs > Math.max(3 * usualMs, usualMs + SLOWER_MS_MIN);
}
