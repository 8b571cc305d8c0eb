import { mayBeStopped } from "./client.ts";
import { type Call, RESERVED_CREDITS, usesModel } from "./job.ts";
import { readBudgets } from "./rest.ts";
import type { Run } from "./run.ts";

/**
 * Each tenant's budget has the credits that its own calls have used, and one reservation for each
 * start without a result. Where nothing but handlers has failed, exactly one value is right.
 */
export async function checkCharges(run: Run): Promise<void> {
  const budgets = await run.settle(readBudgets(run));
  const calls = [...run.calls.values()].filter(({ job }) => usesModel(job));
  for (const [tenant, own] of Map.groupBy(calls, ({ job }) => job.tenant)) {
    const path = `model/${tenant}`;
    const { used: spent = 0 } = budgets.get(path)?.find(({ name }) => /credits/.test(name)) ?? {};
    const isCertain = (call: Call): boolean =>
      call.outcome?.status === 200 &&
      call.job.group === undefined &&
      !call.job.features.has("max_wait") &&
      !mayBeStopped(run, call) &&
      (call.parent ?? call).operations.size === 0 &&
      call.operations.size === 0;
    const sumOf = (some: readonly Call[]) => some.reduce((sum, { job }) => sum + job.credits, 0);
    const doubtful = own.filter((call) => !isCertain(call));
    const least = sumOf(own.filter(isCertain));
    // A call that is restarted may have released its permit in both invocations.
    const most = least + 2 * sumOf(doubtful.filter(({ attempts }) => attempts > 0));
    const lost = run.ledger.lostCharges.get(tenant) ?? 0;
    const lostMax = run.isDisturbed
      ? Number.POSITIVE_INFINITY
      : lost + doubtful.reduce((sum, { attempts }) => sum + attempts + 1, 0);
    const [used, reserved] = [spent % RESERVED_CREDITS, Math.floor(spent / RESERVED_CREDITS)];
    if (least <= used && used <= most && lost <= reserved && reserved <= lostMax) continue;
    throw new Error(
      `${path} is charged ${used} credits and ${reserved} starts without a result. ` +
        `Its calls have used ${least} to ${most}, and lost ${lost} to ${lostMax}`,
    );
  }
}
