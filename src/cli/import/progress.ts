import { plural } from "#base/plural";
import type { ImportRun } from "./import-command.ts";

const LINE_EVERY_MS = 5_000;
/** A message names at most this many rows. */
export const NAMED_MAX = 10;

/** Shows how far a step is: in place on a terminal, and as a line now and then in a log. */
export class Progress {
  readonly #run: ImportRun;
  #printedAtMs: number;

  constructor(run: ImportRun, title: string) {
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

export function counted(count: number, word: string): string {
  return `${count} ${plural(count, word)}`;
}

/** Joins the first few of `count` items. */
export function listed(items: readonly string[], count = items.length): string {
  const more = count > NAMED_MAX ? `; and ${count - NAMED_MAX} more` : "";
  return items.slice(0, NAMED_MAX).join("; ") + more;
}
