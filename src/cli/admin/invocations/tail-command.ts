/** `stet tail`: prints a line for each invocation that arrives or changes its state. */

import type { Command } from "commander";
import { printJson } from "#base/json-text";
import { urlPath } from "#base/url-path";
import type { ListedInvocation } from "#core/api-types/lists";
import { parseFilter } from "#core/filter-words/index";
import { adminCommand, type CommandRun, withAction } from "../../command.ts";
import { isTemporaryFailure, usageError } from "../../operator/operator-error.ts";
import { parseCount } from "../../operator/operator-values.ts";
import {
  appendScopeToName,
  type ScopeOptions,
  scopeChoiceOf,
  scopeFilterWords,
  withScopeOptions,
} from "../scope-option.ts";
import { filtersOfTarget, joinFilterWords } from "./invocation-filter.ts";
import { fetchInvocationPage } from "./list-page.ts";
import { formatInputSummary, formatTarget, shorten, withoutPreviews } from "./print-about.ts";
import { withPayloads } from "./read-payloads.ts";

interface TailOptions {
  readonly lines: string;
  readonly payloads: boolean;
}

/**
 * Initial polling interval. It doubles with each poll, up to a cap in `PAUSES_MS_MAX` that depends
 * on whether the poll found updates, found none, or failed.
 */
const POLL_MS = 500;
const PAUSES_MS_MAX = { news: POLL_MS, quiet: 3_000, failed: 15_000 } as const;
const FIRST_PAGE = 50;
const PAGE = 500;
/** A poll stops fetching changes at this number, since more would be unreadable. */
const POLL_ROWS_MAX = 2_000;
/**
 * Overlap between polls. Partitions are not synchronized, so a change can appear after a later
 * change.
 */
const LATE_MS = 2_000;
const PRINTED_MAX = 20_000;
const STATE_WIDTH = "succeeded".length;

export function tailCommand(): Command {
  const command = adminCommand("tail", "print invocations as they arrive, fail and end")
    .argument("[filter...]", "a target such as Orders/ship, or words such as failed contains:4711")
    .option("-n, --lines <count>", "begin with this many of the latest, up to 500", "10")
    .option("--no-payloads", "leave inputs and results out of --json");
  return withAction<TailOptions & ScopeOptions>(withScopeOptions(command), async (run) => {
    const lines = Math.min(PAGE, parseCount(run.options.lines, { min: 0, name: "lines" }));
    const tail = new Tail(run, await filterOf(run));
    await tail.begin(lines);
    run.note("Waiting for invocations; Ctrl-C ends");
    const { environment } = run;
    const interruption = environment.awaitInterrupt();
    let pauseMs = POLL_MS;
    const pause = () => Promise.race([interruption.happened, environment.pause(pauseMs)]);
    try {
      while ((await pause()) !== "interrupted") {
        const startMs = environment.monotonicMs();
        const longerMs = Math.min(2 * pauseMs, PAUSES_MS_MAX[await tail.poll()]);
        // Pause at least as long as the poll took, so that polling occupies a slow node at most
        // half of the time.
        pauseMs = Math.max(longerMs, environment.monotonicMs() - startMs);
      }
    } finally {
      interruption.forget();
    }
    return 0;
  });
}

/**
 * Builds the filter from the arguments. The first argument is a target if it names a registered
 * service.
 */
async function filterOf(run: CommandRun<ScopeOptions>): Promise<string> {
  const { client, parameters } = run;
  const [first = "", ...rest] = parameters;
  const [name = ""] = first.split("/");
  const service = /^\w[\w.]*$/.test(name)
    ? await client.find<{ readonly ty: string }>(urlPath`/services/${name}`)
    : undefined;
  const isKey = service?.ty !== "Service" && first.split("/").length === 2;
  const target = service && filtersOfTarget(first)[isKey ? 1 : 0];
  const filter =
    target === undefined ? joinFilterWords(parameters) : `${target} ${joinFilterWords(rest)}`;
  const parsed = parseFilter(filter);
  if (!parsed.ok) throw usageError(parsed.problem);
  return [filter.trim(), ...scopeFilterWords(scopeChoiceOf(run))].join(" ").trim();
}

/**
 * Polls the admin API for recently changed and failing invocations, and prints each invocation
 * whose state differs from its last printed state.
 */
class Tail {
  readonly #run: CommandRun<TailOptions>;
  readonly #filter: string;
  /** The last printed state of each invocation, least recently seen first. */
  readonly #printed = new Map<string, string>();
  /** Time of the latest change seen so far. */
  #seenMs = 0;
  /** The time of the newest change that existed when the command started. */
  #beganMs = 0;
  #isCutOff = false;

  constructor(run: CommandRun<TailOptions>, filter: string) {
    this.#run = run;
    this.#filter = filter;
  }

  async begin(lines: number): Promise<void> {
    const { invocations } = await this.#page(Math.max(1, lines));
    this.#seenMs = Math.max(0, ...invocations.map(({ modified_at }) => Date.parse(modified_at)));
    this.#beganMs = this.#seenMs;
    await this.#print(this.#takeUpdates(invocations.toReversed()).slice(lines === 0 ? 1 : 0));
    this.#takeUpdates(await this.#failing());
  }

  async poll(): Promise<keyof typeof PAUSES_MS_MAX> {
    try {
      const [changed, failing] = [await this.#changed(), await this.#failing()];
      // Advance only after both requests have succeeded. Otherwise the next poll would skip changes
      // that were never printed.
      this.#seenMs = Math.max(this.#seenMs, ...changed.map((row) => Date.parse(row.modified_at)));
      if (this.#isCutOff) this.#run.note("The node answers again");
      this.#isCutOff = false;
      const updates = this.#takeUpdates([...changed.toReversed(), ...failing]);
      await this.#print(updates);
      return updates.length === 0 ? "quiet" : "news";
    } catch (error) {
      if (!isTemporaryFailure(error)) throw error;
      if (!this.#isCutOff) this.#run.note(`${(error as Error).message}. Trying again`);
      this.#isCutOff = true;
      return "failed";
    }
  }

  /** Fetches the recently changed invocations, newest first. */
  async #changed(): Promise<readonly ListedInvocation[]> {
    const fromMs = Math.max(this.#beganMs + 1, this.#seenMs - LATE_MS);
    const rows: ListedInvocation[] = [];
    for (let after: string | undefined; ;) {
      const page = await this.#page(after === undefined ? FIRST_PAGE : PAGE, after);
      const recent = page.invocations.filter((row) => Date.parse(row.modified_at) >= fromMs);
      rows.push(...recent);
      if (page.next_page === null || recent.length < page.invocations.length) break;
      after = page.next_page;
      if (rows.length < POLL_ROWS_MAX) continue;
      const isBehind = Date.parse(rows.at(-1)?.modified_at ?? "") > this.#seenMs;
      if (isBehind) this.#run.note("Some were skipped, since so many change: add filter words");
      break;
    }
    return rows;
  }

  /**
   * Fetches failing invocations separately, since a failed attempt is not stored and does not
   * change `modified_at`.
   */
  async #failing(): Promise<readonly ListedInvocation[]> {
    const query = { show: `${this.#filter} failing`, sort: "changed", about: true, limit: PAGE };
    return (await fetchInvocationPage(this.#run, query)).invocations.toReversed();
  }

  #page(limit: number, after?: string) {
    return fetchInvocationPage(this.#run, {
      show: this.#filter,
      sort: "changed",
      about: true,
      limit,
      after,
    });
  }

  #takeUpdates(rows: readonly ListedInvocation[]): readonly ListedInvocation[] {
    const updates = rows.filter(({ id, created_at, state }) => {
      const name = `${id} ${created_at}`;
      const isNew = this.#printed.get(name) !== state;
      this.#printed.delete(name);
      this.#printed.set(name, state);
      return isNew;
    });
    for (const name of this.#printed.keys()) {
      if (this.#printed.size <= PRINTED_MAX) break;
      this.#printed.delete(name);
    }
    return updates;
  }

  async #print(rows: readonly ListedInvocation[]): Promise<void> {
    const { options, terminal } = this.#run;
    const lines =
      options.json === true
        ? (await withPayloads(this.#run, rows.map(withoutPreviews))).map((row) => printJson(row))
        : rows.map(lineOf);
    for (const line of lines) terminal.print(line);
  }
}

function lineOf(row: ListedInvocation): string {
  const { id, state, modified_at, result, sentence } = row;
  const time = new Date(modified_at).toTimeString().slice(0, 8);
  const outcome = result ? `→ ${shorten(result)}` : sentence;
  const target = appendScopeToName(formatTarget(row), row.scope);
  const cells = [time, state.padEnd(STATE_WIDTH), id, target, formatInputSummary(row), outcome];
  return cells
    .filter((cell) => cell !== "")
    .join("  ")
    .replace(/\s*\n\s*/g, " ");
}
