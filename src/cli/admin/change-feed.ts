/** `stet change-feed`: enables, disables, shows, follows and exports the change feed. */
import { type Command, Option } from "commander";
import type {
  ExportedFile,
  FeedDestinationStatus,
  FeedExportProgress,
  FeedPageTrailer,
  FeedStatus,
  SkippedChanges,
} from "#core/api-types/change-feed";
import type { ServiceList } from "#core/api-types/registry";
import {
  adminCommand,
  type CommandRun,
  commandGroup,
  withAction,
  withRequestTimeout,
  withYesFlagInHelp,
} from "../command.ts";
import { OperatorError, usageError } from "../operator/operator-error.ts";
import { damagedCursorError, readCursorFile, saveCursorFile } from "./cursor-file.ts";

const PATH = "/stet/change-feed";
const RETRY_MS = 1_000;
/** Exit codes of failures worth a retry: the node is unreachable or temporarily unavailable. */
const TEMPORARY: ReadonlySet<number> = new Set([5, 8]);

export function changeFeedCommands(): Command {
  return commandGroup("change-feed", "state changes and completed invocations, for other systems", [
    enableCommand(),
    statusCommand(),
    followCommand(),
    exportCommand(),
    skipLostCommand(),
    disableCommand(),
  ]);
}

interface EnableOptions {
  readonly service?: readonly string[];
  readonly allServices?: true;
  readonly retention?: string;
  readonly maxSize?: string;
  readonly openIngress?: boolean;
  readonly kafka?: string | false;
  readonly exportTo?: string;
  readonly exportAt?: string;
  readonly export?: boolean;
}

function enableCommand(): Command {
  const command = adminCommand("enable", "turn the feed on, or change it; other settings stay")
    .option("--service <names...>", "record only these services")
    .addOption(
      new Option("--all-services", "record all services (the default)").conflicts("service"),
    )
    .option("--retention <duration>", "how long changes are kept (3d by default)")
    .option("--max-size <size>", "how much is kept, over all partitions (4GiB by default)")
    .option("--kafka <cluster/topic>", "publish every change to this topic, at least once")
    .option("--no-kafka", "stop publishing")
    .option("--export-to <url>", "write Parquet files to an s3://, gs://, az:// or file:// URL")
    .option("--export-at <time>", "time of the daily export in UTC (00:00 by default)")
    .addOption(new Option("--no-export", "stop exporting").conflicts(["exportTo", "exportAt"]))
    .option("--open-ingress", "let everyone who reaches the ingress read the feed over gRPC")
    .option("--no-open-ingress", "serve it there only with tokens (the default)");
  return withAction<EnableOptions>(withRequestTimeout(command, "60s"), async (run) => {
    const { service, allServices, retention, maxSize, openIngress, kafka } = run.options;
    const body = {
      services: allServices ? null : service,
      retention,
      max_bytes: maxSize === undefined ? undefined : await sizeOf(maxSize),
      open_ingress: openIngress,
      kafka: kafka === false ? null : topicOf(kafka),
      export: await exportOf(run),
    };
    await report(run, await run.client.call<FeedStatus>(PATH, { method: "PATCH", body }));
    if (service !== undefined) await warnOfUnknown(run, service);
    return 0;
  });
}

/**
 * Warns about unknown service names. They are not refused, since the services may be registered
 * later.
 */
async function warnOfUnknown(run: CommandRun, names: readonly string[]): Promise<void> {
  const { services } = await run.client.call<ServiceList>("/services");
  for (const name of names.filter((each) => !services.some((known) => known.name === each))) {
    run.note(`Warning: no service "${name}" is registered, so the feed has no changes of it`);
  }
}

async function sizeOf(text: string): Promise<number> {
  const { parseByteSize } = await import("#platform/config/index");
  try {
    return parseByteSize(text);
  } catch {
    throw usageError(`"${text}" is not a valid size: expected one such as 500MiB or 4GiB`);
  }
}

function topicOf(text: string | undefined): object | undefined {
  if (text === undefined) return undefined;
  const [, cluster, topic] = /^(?:kafka:\/\/)?([^/]+)\/([^/]+)$/.exec(text) ?? [];
  if (topic === undefined)
    throw usageError(`"${text}" is not a valid topic: expected CLUSTER/TOPIC`);
  return { cluster, topic };
}

async function exportOf({
  options,
  client,
}: CommandRun<EnableOptions>): Promise<object | null | undefined> {
  const { exportTo, exportAt } = options;
  if (options.export === false) return null;
  if (exportTo === undefined && exportAt === undefined) return undefined;
  const status = await client.call<FeedStatus>(PATH);
  const present = status.enabled ? status.export : null;
  const destination = exportTo ?? present?.destination;
  if (destination === undefined) throw usageError("--export-at needs --export-to");
  return { destination, at: exportAt ?? present?.at };
}

function statusCommand(): Command {
  const command = adminCommand("status", "show the settings, and how far Kafka and the export are");
  return withAction(command, async (run) => {
    await report(run, await run.client.call<FeedStatus>(PATH));
    return 0;
  });
}

async function report(run: CommandRun, status: FeedStatus): Promise<void> {
  const { formatByteSize } = await import("#platform/config/index");
  run.report(status, () => {
    if (!status.enabled) return 'The change feed is off. Turn it on with "stet change-feed enable"';
    const { kafka, export: files, oldest_time: oldest } = status;
    const since = oldest === null ? "" : `, since ${oldest}`;
    return run.table(
      ["CHANGE FEED", "on"],
      [
        ["services", status.services?.join(", ") ?? "all"],
        ["retention", `${status.retention}, at most ${formatByteSize(status.max_bytes)}`],
        ["kept", `${status.changes} changes, ${status.bytes} bytes${since}`],
        ["gRPC", status.open_ingress ? "open to everyone on the ingress" : "with tokens only"],
        ["Kafka", kafka ? `${kafka.cluster}/${kafka.topic}: ${progressOf(kafka)}` : "off"],
        ["export", files ? `${files.destination} at ${files.at} UTC: ${progressOf(files)}` : "off"],
      ],
    );
  });
}

function progressOf({ waiting, lost }: FeedDestinationStatus): string {
  const stopped = `, stopped because ${lost} were lost (see "stet change-feed skip-lost")`;
  return `${waiting} waiting${lost > 0 ? stopped : ""}`;
}

interface FollowOptions {
  readonly from: string;
  readonly service?: readonly string[];
  readonly cursorFile?: string;
  readonly once?: true;
}

function followCommand(): Command {
  const command = adminCommand("follow", "print changes as they happen, a line of JSON each")
    .option("--from <cursor>", "a cursor, oldest or now", "now")
    .option("--service <names...>", "only these services")
    .option("--cursor-file <path>", "keep the cursor here, and continue from it if it exists")
    .option("--once", "end after the newest change");
  return withAction<FollowOptions>(command, async (run) => {
    const { from, service, cursorFile, once } = run.options;
    const warn = (text: string) => run.terminal.note(text);
    const saved =
      cursorFile === undefined ? undefined : await readCursorFile(cursorFile, from, warn);
    let cursor = saved ?? from;
    const query = { services: service?.join(","), wait: once ? undefined : "5s" };
    for (let state: "new" | "reading" | "retrying" = "new"; ;) {
      let page: Buffer;
      try {
        // Do not long-poll in the first request. It resolves the start "now" to a cursor at once,
        // so that a retry after a later failure skips no changes.
        const pageQuery = { ...query, cursor, ...(state === "new" && { wait: undefined }) };
        page = await run.client.fetch(`${PATH}/changes`, { query: pageQuery });
      } catch (error) {
        const isInvalid = error instanceof OperatorError && error.code === "INVALID_ARGUMENT";
        if (isInvalid && cursorFile && cursor === saved) throw damagedCursorError(cursorFile);
        const isTemporary = error instanceof OperatorError && TEMPORARY.has(error.exitCode);
        if (state === "new" || once || !isTemporary) throw error;
        if (state === "reading") run.note(`${error.message}. Trying again`);
        state = "retrying";
        await run.environment.pause(RETRY_MS);
        continue;
      }
      state = "reading";
      const lines = page.toString().trimEnd().split("\n");
      const end = JSON.parse(lines.pop() ?? "") as FeedPageTrailer;
      if (lines.length > 0) run.terminal.print(lines.join("\n"));
      if (cursorFile !== undefined && end.cursor !== cursor)
        await saveCursorFile(cursorFile, end.cursor);
      cursor = end.cursor;
      if (once && end.is_current) return 0;
    }
  });
}

function exportCommand(): Command {
  const command = adminCommand("export", "write the changes that are in no Parquet file yet, now");
  return withAction(withRequestTimeout(command, "5m"), async (run) => {
    const files: ExportedFile[] = [];
    let until: string | undefined;
    do {
      const progress = await run.client.call<FeedExportProgress>(`${PATH}/export`, {
        method: "POST",
        query: { until },
      });
      for (const { path, changes } of progress.files) run.note(`${path}: ${changes} changes`);
      files.push(...progress.files);
      until = progress.until ?? undefined;
    } while (until !== undefined);
    const changes = files.reduce((sum, file) => sum + file.changes, 0);
    run.report({ files }, `Exported ${changes} changes to ${files.length} files`);
    return 0;
  });
}

function skipLostCommand(): Command {
  const command = adminCommand("skip-lost", "let Kafka and the export continue after lost changes");
  return withAction(withYesFlagInHelp(command), async (run) => {
    await run.confirm("The destinations will never get the changes that they lost. Continue?");
    const answer = await run.client.call<SkippedChanges>(`${PATH}/skip-lost`, {
      method: "POST",
    });
    run.report(answer, `Skipped ${answer.skipped} changes`);
    return 0;
  });
}

function disableCommand(): Command {
  const command = adminCommand("disable", "turn the feed off, and remove its changes and settings");
  return withAction(withYesFlagInHelp(command), async (run) => {
    await run.confirm("This removes all kept changes, and no cursor stays valid. Continue?");
    await run.client.call(PATH, { method: "DELETE" });
    await report(run, { enabled: false });
    return 0;
  });
}
