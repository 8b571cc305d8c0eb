import type { Command } from "commander";
import type {
  InvocationMove,
  MoveBackReply,
  MoveBackRequest,
  MoveOutcome,
} from "#core/api-types/releases";
import { REPLAY_NOTICE } from "#core/api-types/replay-check";
import { type CommandRun, mutatingCommand, withAction, withRequestTimeout } from "../../command.ts";
import {
  isTemporaryFailure,
  OperatorError,
  toCommandFailure,
} from "../../operator/operator-error.ts";
import { formatInvocationCount } from "../invocations/invocation-actions.ts";
import { chooseRelease, DEPLOYMENT_ARGUMENT, releasePath } from "./read-releases.ts";

/** Maximum number of rows in the table. JSON output has all rows. */
const ROWS_MAX = 200;

/**
 * The text for each outcome of moving an invocation back to the old deployment, with what an
 * operator can do about it.
 */
const OUTCOMES: Readonly<Record<MoveOutcome, string>> = {
  movable: "can move",
  moved: "moved",
  ended: "ended meanwhile",
  incompatible: "cannot move: let them finish there, or kill them and rerun them",
  "kept-paused": "paused by an operator: --resume-paused moves and resumes them",
  skipped: "skipped: repeat the command",
  "left-paused": "left paused: repeat the command with --resume-paused",
};

export function moveBackCommand(): Command {
  const command = mutatingCommand(
    "move-back",
    "after a rollback, move invocations that pass the replay check to the old deployment",
  )
    .argument(...DEPLOYMENT_ARGUMENT)
    .option("--resume-paused", "also move and resume those that an operator has paused")
    .addHelpText("after", "\nExits with 1 if invocations stay on the deployment.");
  return withAction<{ readonly resumePaused?: true }>(
    withRequestTimeout(command, "3m"),
    async (run) => {
      const { deployment_id: id } = await chooseRelease(run, ["rolled-back", "superseded"]);
      const options = { resume_paused: run.options.resumePaused };
      run.note(REPLAY_NOTICE);
      const checked = await moveAllPages(run, id, { ...options, dry_run: true });
      const count = checked.filter(({ outcome }) => outcome === "movable").length;
      if (count === 0 && run.options.dryRun !== true) return finish(run, id, checked);
      const plan = { deployment_id: id, invocations: checked };
      const prompt = `Move ${formatInvocationCount(count)} back?`;
      if (!(await run.agreeTo(plan, () => printMoves(run, id, checked, checked), prompt))) return 0;
      return finish(run, id, await moveAllPages(run, id, options));
    },
  );
}

function finish(run: CommandRun, id: string, invocations: readonly InvocationMove[]): 0 | 1 {
  const left = invocations.filter(({ outcome }) => outcome !== "moved" && outcome !== "ended");
  run.report({ deployment_id: id, invocations }, () => printMoves(run, id, invocations, left));
  return left.length === 0 ? 0 : 1;
}

/**
 * Moves the invocations back page by page, or only checks them in a dry run. Ctrl-C lets the
 * current page finish, so that the outcome is known for each invocation that the server has paused
 * for the move.
 */
async function moveAllPages(run: CommandRun, id: string, options: MoveBackRequest) {
  const { client, terminal, environment } = run;
  const interruption = options.dry_run ? undefined : environment.awaitInterrupt();
  let isInterrupted = false;
  void interruption?.happened.then(() => {
    isInterrupted = true;
    terminal.note("Stopping as soon as the invocations that are paused now have been resumed");
  });
  const all: InvocationMove[] = [];
  try {
    for (let after: string | undefined; ;) {
      const request = { method: "POST", body: { ...options, after } } as const;
      const page = await client.call<MoveBackReply>(`${releasePath(id)}/move-back`, request);
      all.push(...page.invocations);
      if (page.next === null) return all;
      if (isInterrupted)
        throw new OperatorError("CANCELLED", "Stopped", { exitCode: 7, advice: "" });
      after = page.next;
      const total = all.length + page.remaining;
      terminal.status(`${options.dry_run ? "Checking" : "Moving"}: ${all.length} of ${total}`);
    }
  } catch (error) {
    throw options.dry_run ? error : unfinished(error, id, all);
  } finally {
    terminal.status("");
    interruption?.forget();
  }
}

function unfinished(error: unknown, id: string, done: readonly InvocationMove[]): OperatorError {
  const { code, message, exitCode } = toCommandFailure(error);
  const paused =
    ". If the node has stopped, some invocations may be left paused: " +
    `\`stet releases move-back ${id} --dry-run\` lists them, and --resume-paused moves them`;
  const text = [message, ...countOutcomes(done)].join("\n");
  const advice = `Repeat the command to continue${isTemporaryFailure(error) ? paused : ""}`;
  return new OperatorError(code as OperatorError["code"], text, { exitCode, advice });
}

function countOutcomes(moves: readonly InvocationMove[]): readonly string[] {
  return Object.entries(OUTCOMES).flatMap(([name, text]) => {
    const count = moves.filter(({ outcome }) => outcome === name).length;
    return count === 0 ? [] : `${formatInvocationCount(count)} ${text}`;
  });
}

function printMoves(
  run: CommandRun,
  id: string,
  all: readonly InvocationMove[],
  listed: readonly InvocationMove[],
): string {
  if (all.length === 0) return `No invocation is left on ${id}`;
  // Put invocations that have a `reason` (a problem with their move) at the top, since they need
  // the operator's attention.
  const rows = listed
    .toSorted((left, right) => Number(!left.reason) - Number(!right.reason))
    .slice(0, ROWS_MAX)
    .map((each) => [each.id, each.target, each.status, each.outcome, each.reason]);
  const table = run.table(["ID", "TARGET", "STATUS", "OUTCOME", "REASON"], rows);
  const moreCount = listed.length - rows.length;
  return [
    ...(rows.length === 0 ? [] : [table]),
    ...(moreCount === 0 ? [] : [`and ${moreCount} more; --json has all`]),
    ...countOutcomes(all),
  ].join("\n");
}
