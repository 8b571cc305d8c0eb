import type { Conditions } from "#core/conditions/condition-table";
import type { DeploymentId, InvocationId } from "#core/model/index";
import type { FinishedAttempt } from "#runtime/invoker/index";

const FOLLOWED_MAX = 1_000;
/** Bun checks its timeout every 4 s, so two cuts by one timeout may differ by that much. */
const TOLERANCE_MS = 5_000;

interface Cut {
  readonly deployment: DeploymentId;
  readonly partitionId: number;
  readonly durationMs: number;
  readonly isRepeated: boolean;
}

/**
 * Reports `RESPONSES_CUT_OFF` when a call is cut off twice in a row after the same time, until that
 * call gets further or leaves. A crash that always takes equally long looks the same.
 */
export class TimeoutConditions {
  readonly #conditions: Conditions;
  readonly #lastCuts = new Map<InvocationId, Cut>();

  constructor(conditions: Conditions) {
    this.#conditions = conditions;
  }

  noteFailure(partitionId: number, attempt: FinishedAttempt): void {
    const { invocationId: id, deploymentId: deployment, durationMs, isCutOff } = attempt;
    const last = this.#lastCuts.get(id);
    const isSameTime = last !== undefined && Math.abs(last.durationMs - durationMs) <= TOLERANCE_MS;
    const isRepeated = isCutOff === true && isSameTime && last.deployment === deployment;
    if (!isRepeated) this.forget(id);
    if (!isCutOff || deployment === undefined) return;
    if (!isRepeated && this.#lastCuts.size >= FOLLOWED_MAX) return;
    this.#lastCuts.set(id, { deployment, partitionId, durationMs, isRepeated });
    if (!isRepeated) return;
    const detail = `after ${Math.round(durationMs / 1_000)} s, as for ${id}`;
    this.#conditions.report("RESPONSES_CUT_OFF", { deployment, detail });
  }

  onPartitionLeft(partitionId: number): void {
    for (const [id, cut] of this.#lastCuts) if (cut.partitionId === partitionId) this.forget(id);
  }

  forget(id: InvocationId): void {
    const cut = this.#lastCuts.size === 0 ? undefined : this.#lastCuts.get(id);
    if (cut === undefined) return;
    this.#lastCuts.delete(id);
    const { deployment, isRepeated } = cut;
    const goesOn = (other: Cut) => other.isRepeated && other.deployment === deployment;
    if (isRepeated && !this.#lastCuts.values().some(goesOn))
      this.#conditions.clear("RESPONSES_CUT_OFF", { deployment });
  }
}
