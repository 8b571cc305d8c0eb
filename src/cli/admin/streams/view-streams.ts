/** `stet streams list`, `describe` and `delete`. */
import type { Command } from "commander";
import { formatSize } from "#base/format-size";
import { urlPath } from "#base/url-path";
import type { ListedStream, StreamDetails, StreamList } from "#core/api-types/streams";
import { type CommandRun, mutatingCommand, watchableCommand, withAction } from "../../command.ts";
import { formatRoundedDuration, parseCount } from "../../operator/operator-values.ts";

const PAGE_MAX = 500;
export const STREAM_ARGUMENT = ["<stream>", "its name, or @scope/name"] as const;

export function pathOfStream({ parameters: [stream = ""] }: CommandRun): string {
  return urlPath`/stet/streams/by-name/${stream}`;
}

export function listStreamsCommand(): Command {
  const command = watchableCommand("list", "list streams, with their size and expiry")
    .alias("ls")
    .argument("[prefix]", "beginning of their names; @scope/ before it names a scope")
    .option("--limit <count>", "streams at most", "100");
  return withAction<{ readonly limit: string }>(command, async (run) => {
    const most = parseCount(run.options.limit, { min: 1, name: "limit" });
    const [given = ""] = run.parameters;
    const [, scope, prefix = given] = /^@([^/]*)\/?(.*)$/s.exec(given) ?? [];
    const streams: ListedStream[] = [];
    let after: string | undefined;
    do {
      const query = { scope, prefix, after, limit: Math.min(PAGE_MAX, most - streams.length) };
      const page = await run.client.call<StreamList>("/stet/streams", { query });
      streams.push(...page.streams);
      after = page.next_page ?? undefined;
    } while (after !== undefined && streams.length < most);
    streams.sort((left, right) => (left.stream < right.stream ? -1 : 1));
    run.report({ streams, is_complete: after === undefined }, () =>
      run.table(
        ["STREAM", "STATE", "MESSAGES", "SIZE", "WAITING", "USED", "EXPIRES"],
        streams.map((each) => [
          each.stream,
          each.state,
          each.messages,
          formatSize(each.bytes),
          each.waiting,
          run.times.at(each.used_at),
          run.times.at(each.expires_at),
        ]),
      ),
    );
    if (after !== undefined) run.note("There may be more: give a prefix, or raise --limit");
    else if (streams.length === 0)
      run.note(given === "" ? "There are none" : "No stream has this prefix");
  });
}

export function describeStreamCommand(): Command {
  const command = watchableCommand("describe", "show a stream, its writer and who waits for it");
  return withAction(command.alias("show").argument(...STREAM_ARGUMENT), async (run) => {
    const stream = await run.client.call<StreamDetails>(pathOfStream(run));
    run.report(stream, () => printStream(run, stream));
  });
}

export function deleteStreamCommand(): Command {
  const command = mutatingCommand("delete", "delete a stream with its messages").alias("rm");
  return withAction(command.argument(...STREAM_ARGUMENT), async (run) => {
    const stream = await run.client.call<StreamDetails>(pathOfStream(run));
    const prompt = "Delete this stream? Its readers, its writer and waiting handlers get errors.";
    if (!(await run.agreeTo({ stream }, () => printStream(run, stream), prompt))) return;
    await run.client.call(pathOfStream(run), { method: "DELETE" });
    run.report({ stream: stream.stream }, `Deleted ${stream.stream}`);
  });
}

function printStream({ times }: CommandRun, stream: StreamDetails): string {
  const { writer, waiting, waiting_invocations: waiters, max_bytes: kept } = stream;
  const draft = writer?.draft_messages ?? null;
  const fields = {
    Stream: stream.stream,
    State: stream.state,
    "Content type": stream.content_type,
    Messages: stream.messages,
    Size: formatSize(stream.bytes),
    "Trimmed to": kept && formatSize(kept),
    "First offset": stream.first_offset,
    "Next offset": stream.next_offset,
    Created: times.at(stream.created_at),
    "Last used": times.at(stream.used_at),
    Expires: times.at(stream.expires_at),
    TTL: formatRoundedDuration(stream.ttl_ms ?? undefined),
    Writer: writer && (writer.invocation ?? "an invocation outside the limits of this token"),
    "In its draft": draft,
    "Closes with": stream.closes_with,
    Waiting: waiting === 0 ? null : [waiting, ...waiters].join(`\n${" ".repeat(LABEL_WIDTH)}`),
  };
  return Object.entries(fields)
    .filter(([, value]) => value !== null && value !== undefined)
    .map(([label, value]) => `${label}:`.padEnd(LABEL_WIDTH) + value)
    .join("\n");
}

const LABEL_WIDTH = 15;
