/** `stet streams tail`: prints a line for each message, until the stream is closed. */
import { type Command, Option } from "commander";
import { plural } from "#base/plural";
import type { StreamMessagePage, StreamMessageView } from "#core/api-types/streams";
import { adminCommand, type CommandRun, withAction } from "../../command.ts";
import { isTemporaryFailure, usageError } from "../../operator/operator-error.ts";
import { parseCount } from "../../operator/operator-values.ts";
import { pathOfStream, STREAM_ARGUMENT } from "./view-streams.ts";

interface TailOptions {
  readonly committed?: true;
  readonly offset?: string;
  readonly last?: string;
  readonly follow: boolean;
}

/** Long-poll timeout: how long the node waits for a message before it returns an empty page. */
const WAIT_MS = 20_000;
/**
 * Delay between requests. Messages accumulate meanwhile, so that a fast stream does not cost a
 * request per message.
 */
const PAUSE_MS = 100;
const RETRY_MS = { first: 250, most: 5_000 } as const;

export function tailStreamCommand(): Command {
  const json = new Option("--json", "print each message as a line of JSON, also resets");
  const command = adminCommand("tail", "print the messages of a stream until it is closed", json)
    .argument(...STREAM_ARGUMENT)
    .option("--committed", "leave out what steps have not committed, and resets")
    .option("--offset <offset>", "begin after this offset, or now, instead of at the start")
    .option("-n, --last <count>", "begin with this many of the latest appends")
    .option("--no-follow", "end after the messages that are there");
  return withAction<TailOptions>(command, async (run) => {
    const { offset, last } = run.options;
    if (offset !== undefined && last !== undefined) {
      throw usageError("Give --offset or --last, and not both");
    }
    const count = last === undefined ? undefined : parseCount(last, { min: 0, name: "count" });
    // The first request does not long-poll, so that a wrong name or address fails immediately.
    const first = await readPage(run, { offset, last: count });
    const interruption = run.environment.awaitInterrupt();
    const stop = new AbortController();
    void interruption.happened.then(() => stop.abort());
    try {
      await follow(run, first, { signal: stop.signal, happened: interruption.happened });
    } finally {
      interruption.forget();
    }
  });
}

interface Stop {
  readonly signal: AbortSignal;
  readonly happened: Promise<unknown>;
}

async function follow(
  run: CommandRun<TailOptions>,
  first: StreamMessagePage,
  stop: Stop,
): Promise<void> {
  let offset = first.next_offset;
  for (let page: StreamMessagePage | undefined = first; page !== undefined;) {
    const { messages, is_json: isJson, is_up_to_date: isUpToDate } = page;
    const print = run.options.json === true ? printAsJson : printForPeople;
    if (messages.length > 0) run.terminal.print(messages.map((m) => print(m, isJson)).join("\n"));
    offset = page.next_offset;
    if (page.is_at_end) return run.note("The stream is closed");
    if (isUpToDate && !run.options.follow) break;
    if (isUpToDate) await Promise.race([stop.happened, run.environment.pause(PAUSE_MS)]);
    page = await nextPage(run, offset, stop);
  }
  run.note(`To continue from here: --offset ${offset}`);
}

/**
 * Fetches the next page, and retries temporary failures while following. Returns undefined after
 * Ctrl-C.
 */
async function nextPage(run: CommandRun<TailOptions>, offset: string, { signal, happened }: Stop) {
  for (let failures = 0; !signal.aborted; failures++) {
    try {
      const wait = failures === 0 && run.options.follow ? `${WAIT_MS}ms` : undefined;
      const page = await readPage(run, { offset, wait }, signal);
      if (failures > 0) run.note("The node answers again");
      return page;
    } catch (error) {
      if (signal.aborted) break;
      if (!isTemporaryFailure(error) || !run.options.follow) throw error;
      if (failures === 0) run.note(`${(error as Error).message}. Trying again`);
      const pauseMs = Math.min(RETRY_MS.most, RETRY_MS.first * 2 ** failures);
      await Promise.race([happened, run.environment.pause(pauseMs)]);
    }
  }
  return undefined;
}

function readPage(
  run: CommandRun<TailOptions>,
  query: Readonly<Record<string, string | number | undefined>>,
  signal?: AbortSignal,
): Promise<StreamMessagePage> {
  return run.client.call(`${pathOfStream(run)}/messages`, {
    query: { ...query, view: run.options.committed ? "committed" : "all" },
    timeoutMs: run.client.timeoutMs + (query["wait"] === undefined ? 0 : WAIT_MS),
    signal,
  });
}

function printAsJson(message: StreamMessageView, isJson: boolean): string {
  return (isJson ? message.text : undefined) ?? JSON.stringify(message);
}

/**
 * Formats a stream message for display. A reset, which retracts the last messages, becomes a marker
 * line. That line is unambiguous, since only JSON streams have resets and it is not valid JSON.
 */
function printForPeople({ text, base64, drop }: StreamMessageView): string {
  if (drop === undefined) return text?.replace(/\r?\n$/, "") ?? `base64:${base64}`;
  return `--- reset: forget the last ${drop} ${plural(drop, "message")} ---`;
}
