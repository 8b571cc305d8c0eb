/** What the commands say about invocations that were restarted already. */
import { urlPath } from "#base/url-path";
import { findRestart } from "#core/api-types/answered-calls";
import type { InvocationView } from "#core/api-types/views";
import type { CommandRun } from "../../command.ts";
import { notFound, type OperatorError } from "../../operator/operator-error.ts";

export const ALREADY_RESTARTED = "INVOCATION_ALREADY_RESTARTED";

/** Returns the id of the restart that has taken over an invocation's work, if there is one. */
export function readRestart({ client }: CommandRun, id: string): Promise<string | undefined> {
  return findRestart((each) => client.find<InvocationView>(urlPath`/stet/invocations/${each}`), id);
}

/** Warns even with `--quiet`, since the command is about to repeat work. */
export async function warnIfRestarted(run: CommandRun, id: string): Promise<void> {
  const newId = await readRestart(run, id);
  if (newId === undefined) return;
  run.terminal.note(`Warning: ${id} was restarted already, as ${newId}. This repeats its work`);
}

/** The exit code is that of an empty selection, so a script that loops until a failure ends. */
export function allRestartedError(): OperatorError {
  const advice = "To repeat one, name only its id";
  return notFound("All selected invocations were restarted already", advice, ALREADY_RESTARTED);
}
