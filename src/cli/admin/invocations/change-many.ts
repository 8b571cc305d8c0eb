/** Changes a large number of invocations with a bulk operation on the server. */
import { escapeLine } from "#base/display-text";
import type {
  BulkOperationBody,
  BulkOperationPreview,
  BulkOperationStatus,
} from "#core/api-types/bulk";
import { OLD_RESULT_NOTICE } from "#core/api-types/reruns";
import type { CommandRun } from "../../command.ts";
import { parseCount } from "../../operator/operator-values.ts";
import { tableWithScopes } from "../scope-option.ts";
import type { ChangeInvocationsOptions } from "./change-invocations.ts";
import { renderCountsByCause } from "./count-causes.ts";
import { ALREADY_RESTARTED, allRestartedError } from "./earlier-restarts.ts";
import {
  describeOperationOutcome,
  OPERATIONS_PATH,
  waitForBulkOperation,
} from "./follow-operation.ts";
import {
  confirmationPromptFor,
  formatInvocationCount,
  type InvocationAction,
} from "./invocation-actions.ts";
import { fetchInvocationPage } from "./list-page.ts";
import { formatTarget } from "./print-about.ts";
import { bulkFilterFor, type InvocationSelection } from "./select-invocations.ts";

/** Previews the operation, prompts for confirmation, starts it, and waits until it has finished. */
export async function runBulkOperation(
  run: CommandRun<ChangeInvocationsOptions>,
  verb: InvocationAction,
  choice: InvocationSelection,
): Promise<0 | 1> {
  const { client, options } = run;
  const perSecond = parseCount(options.perSecond, { min: 1, name: "pace" });
  // Wait until the node has built its SQL index of invocations, which a bulk operation needs in
  // full.
  await fetchInvocationPage(run, { limit: 1 });
  const preview = (show: string) => {
    const body = { verb: verb.name, show, dry_run: true } satisfies BulkOperationBody;
    return client.call<BulkOperationPreview>(OPERATIONS_PATH, { method: "POST", body });
  };
  const show = await bulkFilterFor(choice, verb, async (words) => (await preview(words)).matching);
  const previewed = await preview(show);
  refuseAllRestarted(previewed.matching, previewed.refusals);
  if (verb.name === "restart-as-new") run.terminal.note(`Warning: ${OLD_RESULT_NOTICE}`);
  const causes = await renderCountsByCause(run, show);
  const text = () => describePreview(run, previewed) + causes;
  const { matching } = previewed;
  if (!(await run.agreeTo({ ...previewed, show }, text, confirmationPromptFor(verb, matching))))
    return 0;
  const body: BulkOperationBody = {
    verb: verb.name,
    show,
    deployment: options.deployment,
    // Cap the operation at twice the number that the user confirmed, since more invocations may
    // match by the time it runs.
    at_most: matching * 2,
    per_second: perSecond,
  };
  const begun = await client.call<BulkOperationStatus>(OPERATIONS_PATH, { method: "POST", body });
  const ended = await waitForBulkOperation(run, begun);
  if (ended.state === "done") refuseAllRestarted(ended.tried, ended.refusals);
  run.report({ operation: ended }, () => describeOperationOutcome(ended));
  return ended.state === "done" && ended.refusals.every(({ code }) => isOver(verb, code)) ? 0 : 1;
}

function refuseAllRestarted(total: number, refusals: BulkOperationPreview["refusals"]): void {
  if (refusals.some(({ code, count }) => code === ALREADY_RESTARTED && count === total))
    throw allRestartedError();
}

/**
 * Whether a refusal only means that the invocation ended before the operation reached it, or was
 * restarted before. That is normal among thousands, and not a failure.
 */
function isOver({ name }: InvocationAction, code: string): boolean {
  if (code === ALREADY_RESTARTED) return true;
  if (code === "INVOCATION_NOT_FOUND") return name !== "resume" && name !== "restart-as-new";
  return code === "INVOCATION_ALREADY_COMPLETED" && (name === "cancel" || name === "kill");
}

function describePreview(
  run: CommandRun<ChangeInvocationsOptions>,
  { matching, examples, refusals }: BulkOperationPreview,
): string {
  const rest = matching - examples.length;
  return [
    tableWithScopes(run, ["ID", "TARGET"], examples, (each) => [each.id, formatTarget(each)]),
    `and ${rest} more: ${formatInvocationCount(matching)} in all`,
    ...refusals.map(
      ({ count, reason }) => `${count} of them would be refused: ${escapeLine(reason)}`,
    ),
  ].join("\n");
}
