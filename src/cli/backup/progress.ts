import type { CommandRun } from "../command.ts";

/** Minimum interval between progress lines when the output is not a terminal. */
const LINE_MS = 10_000;
/** Minimum interval between updates of a terminal's status line. */
const STATUS_MS = 100;

/**
 * Returns a function that shows progress at a limited rate. An empty text clears the status line.
 */
export function createProgressPrinter({
  terminal,
  environment,
}: CommandRun): (text: string) => void {
  let shownAtMs = environment.monotonicMs();
  return (text) => {
    if (text === "") return terminal.status("");
    const nowMs = environment.monotonicMs();
    if (nowMs - shownAtMs < (terminal.isInteractive ? STATUS_MS : LINE_MS)) return;
    shownAtMs = nowMs;
    if (terminal.isInteractive) terminal.status(text);
    else terminal.note(text);
  };
}
