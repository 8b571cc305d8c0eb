/** Reports workers that keep crashing, and the invocations that may cause that. */
import type { Conditions } from "#core/conditions/condition-table";
import type { DeploymentId, InvocationId } from "#core/model/index";
import { CRASHES_WORKER, type FinishedAttempt } from "#runtime/invoker/index";

/** A condition follows this many invocations, and names those with the most losses. */
const FOLLOWED_MAX = 1_000;
const NAMED_MAX = 5;

type Code = "WORKERS_KEEP_CRASHING" | "INVOCATION_CRASHES_WORKER";

interface Followed {
  readonly code: Code;
  readonly deployment: DeploymentId;
  readonly partitionId: number;
  readonly losses: number;
}

/** Each condition lasts until its invocations have recovered, or were paused or killed. */
export class CrashConditions {
  readonly #conditions: Conditions;
  readonly #followed = new Map<InvocationId, Followed>();

  constructor(conditions: Conditions) {
    this.#conditions = conditions;
  }

  /** Returns true if the attempt is one of a crash, so that no other condition applies. */
  note(partitionId: number, attempt: FinishedAttempt): boolean {
    const { invocationId: id, deploymentId: deployment, cause, losses } = attempt;
    if (deployment === undefined || losses === undefined) return false;
    const isNamed = cause?.documentedCode === CRASHES_WORKER;
    const code = isNamed ? "INVOCATION_CRASHES_WORKER" : "WORKERS_KEEP_CRASHING";
    const known = this.#followed.get(id);
    if (known?.code !== code || known.deployment !== deployment) this.forget(id);
    const isFull = this.#followed.size >= FOLLOWED_MAX && !this.#followed.has(id);
    if (isNamed && isFull) this.forget(this.#followed.keys().next().value as InvocationId);
    if (isNamed || !isFull) this.#followed.set(id, { code, deployment, partitionId, losses });
    if (isNamed) this.#update({ code, deployment });
    else this.#conditions.report(code, { deployment });
    return true;
  }

  /** Only the leader of a partition learns that an invocation has recovered or was killed. */
  onPartitionLeft(partitionId: number): void {
    for (const [id, each] of this.#followed) if (each.partitionId === partitionId) this.forget(id);
  }

  forget(id: InvocationId): void {
    const followed = this.#followed.size === 0 ? undefined : this.#followed.get(id);
    if (followed === undefined) return;
    this.#followed.delete(id);
    this.#update(followed);
  }

  #update({ code, deployment }: Pick<Followed, "code" | "deployment">): void {
    const ids = [...this.#followed]
      .filter(([, each]) => each.code === code && each.deployment === deployment)
      .sort(([, left], [, right]) => right.losses - left.losses)
      .map(([id]) => id);
    if (ids.length === 0) this.#conditions.clear(code, { deployment });
    if (ids.length === 0 || code === "WORKERS_KEEP_CRASHING") return;
    const others = ids.length > NAMED_MAX ? ` and ${ids.length - NAMED_MAX} more` : "";
    const detail = ids.slice(0, NAMED_MAX).join(", ") + others;
    this.#conditions.report(code, { deployment, detail });
  }
}
