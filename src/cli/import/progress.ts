import { plural } from "#base/plural";
import type { ImportCommandRun } from "./import-command.ts";

const LINE_EVERY_MS = 5_000;
/** Maximum number of rows that a message lists. */
export const LISTED_ROWS_MAX = 10;

/**
 * Shows the progress of a step: in the status line of a terminal, or otherwise as an occasional
 * line.
 */
export class ImportStepProgress {
  readonly #run: ImportCommandRun;
  #printedAtMs: number;

  constructor(run: ImportCommandRun, title: string) {
    this.#run = run;
    this.#printedAtMs = run.environment.monotonicMs();
    run.terminal.status("");
    run.note(title);
  }

  show(text: string): void {
    const { terminal, environment, options } = this.#run;
    if (options.quiet !== undefined) return;
    if (terminal.isInteractive) terminal.status(`  ${text}`);
    else if (environment.monotonicMs() - this.#printedAtMs >= LINE_EVERY_MS) {
      this.#printedAtMs = environment.monotonicMs();
      terminal.note(`  ${text}`);
    }
  }
}

export function formatCount(count: number, word: string): string {
  return `${count} ${plural(count, word)}`;
}

/** Joins the first few items, and says how many of the `count` items are left out. */
export function formatTruncatedList(items: readonly string[], count = items.length): string {
  const more = count > LISTED_ROWS_MAX ? `; and ${count - LISTED_ROWS_MAX} more` : "";
  return items.slice(0, LISTED_ROWS_MAX).join("; ") + more;
}
