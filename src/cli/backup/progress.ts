import type { Run } from "../command.ts";

/** Time between two lines of progress in the log of a script. */
const LINE_MS = 10_000;
/** The same on a terminal, where each replaces the one before. */
const STATUS_MS = 100;

/** Returns what shows how far long work is; an empty text takes that away. */
export function showProgress({ terminal, environment }: Run): (text: string) => void {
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
