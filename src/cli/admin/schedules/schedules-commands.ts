import { type Command, Option } from "commander";
import { escapeLine } from "#base/display-text";
import { readJsonText } from "#base/json-text";
import { urlPath } from "#base/url-path";
import type {
  BulkScheduleChange,
  ScheduleReply,
  TriggerScheduleReply,
} from "#core/api-types/schedules";
import {
  adminCommand,
  type CommandRun,
  commandGroup,
  mutatingCommand,
  withAction,
  withYesFlagInHelp,
} from "../../command.ts";
import { usageError } from "../../operator/operator-error.ts";
import { parseCount } from "../../operator/operator-values.ts";
import { applySchedulesCommand } from "./apply-schedules.ts";
import {
  describeSchedule,
  renderScheduleTable,
  scheduleSummaryLines,
} from "./describe-schedule.ts";
import { drainSchedulesCommand } from "./drain-schedules.ts";
import { readSchedules, SCHEDULES_PATH, sendScheduleRequest } from "./read-schedules.ts";

/** Maximum number of schedule names in a message. */
const SHOWN_MAX = 10;

const pathOf = (name: string) => SCHEDULES_PATH + urlPath`/${name}`;

export function schedulesCommands(): Command {
  return commandGroup("schedules", "calls at set times", [
    putCommand("create"),
    putCommand("change"),
    listCommand(),
    showCommand(),
    pauseCommand("pause", "stop the calls of a schedule until you resume it"),
    pauseCommand("resume", "resume a schedule; missed times are skipped"),
    triggerCommand(),
    backfillCommand(),
    deleteCommand(),
    applySchedulesCommand(),
    drainSchedulesCommand(),
  ]);
}

interface Definition {
  readonly call?: string;
  readonly input?: string;
  readonly json?: true | string;
  readonly body?: string;
  readonly header?: readonly string[];
  readonly force?: true;
  readonly [field: string]: unknown;
}

/** Options that map directly to fields of the API, with each field's name. */
const FIELDS: readonly (readonly [flag: string, description: string, field: string])[] = [
  ["--cron <expression>", "minute, hour, day, month, weekday; optionally seconds in front", "cron"],
  ["--zone <zone>", "time zone, such as Europe/Berlin; by default UTC. --every ignores it", "zone"],
  ["--every <duration>", "time between two calls, such as 10m", "every"],
  ["--offset <duration>", "moves the times of --every", "offset"],
  ["--start <time>", "first time that may be due", "start"],
  ["--end <time>", "last time that may be due", "end"],
  [
    "--jitter <duration>",
    "delay each call by up to this; the same time always has the same delay",
    "jitter",
  ],
  ["--due-member <name>", "member of the input that gets the due time", "due_member"],
  ["--scope <scope>", "scope of the calls", "scope"],
  ["--limit-key <key>", "limit key of the calls", "limit_key"],
  ["--catch-up-window <duration>", "oldest times to call with --catch-up all", "catch_up_window"],
];
const NUMBERS: typeof FIELDS = [
  ["--times <count>", "number of calls after which the schedule ends", "times"],
  ["--pause-after-failures <count>", "failures in a row", "pause_after_failures"],
];

function putCommand(name: "create" | "change"): Command {
  const isNew = name === "create";
  const description = isNew
    ? "create a schedule"
    : "change the given options; an empty value removes one, and the others stay";
  const json = new Option("--json [input]", "input of the handler; without a value: print JSON");
  const command = withYesFlagInHelp(adminCommand(name, description, json)).argument(
    "<name>",
    "what it is called",
  );
  const target = "--call <handler>";
  const words = "Service/handler or Service/key/handler; {due} in a key is the due time";
  if (isNew) command.requiredOption(target, words);
  else command.option(target, words);
  for (const [flag, what] of [...FIELDS, ...NUMBERS]) command.option(flag, what);
  command
    .option("--at <times...>", "single times, such as 2027-01-31T09:00")
    .option("--input <json>", "the same as --json with a value")
    .option("--body <text>", "the same, as text that is not valid JSON")
    .option("--header <name: value...>", "headers of the calls")
    .addOption(
      new Option("--overlap <rule>", "what to do if the previous call still runs").choices([
        "skip",
        "queue-one",
        "queue-all",
        "cancel",
        "allow",
      ]),
    )
    .addOption(
      new Option(
        "--catch-up <rule>",
        "what to do about times that passed while no node ran",
      ).choices(["none", "last", "all"]),
    )
    .option("--force", "also if the handler is not registered yet");
  return withAction<Definition>(command, async (run) => {
    const [given = ""] = run.parameters;
    const requested = fieldsOf(run.options);
    const query = { force: run.options.force };
    const calls = requested["call"] === undefined ? "" : `, which calls ${requested["call"]}`;
    await run.confirmHere(`${isNew ? "Create" : "Change"} the schedule ${given}${calls}.`);
    const schedule = isNew
      ? await sendScheduleRequest(run.client, SCHEDULES_PATH, {
          method: "POST",
          query,
          body: { name: given, ...requested },
        })
      : await change(run, given, requested);
    run.report(schedule, () => scheduleSummaryLines(schedule).join("\n"));
    warnOfDeclaredSet(run, schedule, isNew ? "created" : "changed");
  });
}

/** Warns if a file declares the schedule, since applying that file again undoes the change. */
function warnOfDeclaredSet(
  { note }: CommandRun,
  { definition }: ScheduleReply,
  done: string,
): void {
  const { set } = definition;
  if (set === undefined || done === "created") return;
  note(`It is declared in a file, of the set "${set}", which undoes this when it is applied`);
}

/** Groups of mutually exclusive fields. Setting a field removes the others in its group. */
const EXCLUSIVE = [
  ["cron", "every", "at"],
  ["json", "body"],
];

async function change(
  { client, options }: CommandRun<Definition>,
  name: string,
  requested: Readonly<Record<string, unknown>>,
): Promise<ScheduleReply> {
  const given = Object.entries(requested).filter(([, value]) => value !== "");
  const taken = Object.keys(requested).filter((field) => requested[field] === "");
  const { definition, revision } = await sendScheduleRequest(client, pathOf(name));
  const replaced = EXCLUSIVE.filter((fields) => fields.some((field) => field in requested)).flat();
  // An offset applies only to `--every`, so drop it when the schedule changes to other times.
  if ("cron" in requested || "at" in requested) replaced.push("offset");
  const before = Object.entries(definition).filter(
    ([field]) => !taken.includes(field) && !replaced.includes(field),
  );
  return sendScheduleRequest(client, pathOf(name), {
    method: "PUT",
    query: { revision, force: options.force },
    body: Object.fromEntries([...before, ...given]),
  });
}

function fieldsOf(options: Definition): Readonly<Record<string, unknown>> {
  const body: Record<string, unknown> = {};
  for (const [flag, , field] of FIELDS) {
    const value = options[nameOf(flag)];
    if (value !== undefined) body[field] = value;
  }
  for (const [flag, , field] of NUMBERS) {
    const value = options[nameOf(flag)];
    const name = `count for ${flag.split(" ", 1)[0]}`;
    if (value === "") body[field] = value;
    else if (value !== undefined) body[field] = parseCount(`${value}`, { min: 0, name });
  }
  const { call, json, body: text, header, at, overlap, catchUp } = options;
  const input = options.input ?? (typeof json === "string" ? json : undefined);
  if (input !== undefined) body["json"] = parseInput(input);
  const headers = header?.map((line) => {
    const colon = line.indexOf(":");
    if (colon < 1) throw usageError(`"${line}" is not a valid header: expected name: value`);
    return [line.slice(0, colon).trim(), line.slice(colon + 1).trim()];
  });
  const rest = {
    call,
    body: text,
    at,
    overlap,
    catch_up: catchUp,
    headers: headers && Object.fromEntries(headers),
  };
  for (const [field, value] of Object.entries(rest)) if (value !== undefined) body[field] = value;
  return body;
}

function nameOf(flag: string): string {
  const name = flag.slice(2).split(" ", 1)[0] ?? "";
  return name.replace(/-(.)/g, (_, letter: string) => letter.toUpperCase());
}

function parseInput(text: string): unknown {
  try {
    return readJsonText(text);
  } catch {
    throw usageError(`The input is not valid JSON: ${text}`);
  }
}

function listCommand(): Command {
  const command = adminCommand("list", "show all schedules: next time, last result, calls").alias(
    "ls",
  );
  return withAction(command, async (run) => {
    const schedules = await readSchedules(run.client);
    run.report({ schedules }, () => renderScheduleTable(schedules, run));
  });
}

function showCommand(): Command {
  const command = adminCommand("show", "show a schedule with its last results").argument("<name>");
  return withAction(command, async (run) => {
    const schedule = await sendScheduleRequest(run.client, pathOf(run.parameters[0] ?? ""));
    run.report(schedule, () => describeSchedule(schedule, run));
  });
}

interface PauseOptions {
  readonly all?: true;
  readonly set?: string;
}

function pauseCommand(verb: "pause" | "resume", description: string): Command {
  const all =
    verb === "pause" ? "all that are not paused yet" : "all that --all or --set has paused";
  const command = adminCommand(verb, description)
    .argument("[name]")
    .option("--all", all)
    .option("--set <name>", "the same for the schedules of one file");
  return withAction<PauseOptions>(command, async (run) => {
    const { all: isAll, set } = run.options;
    const [name] = run.parameters;
    const given = [name, isAll, set].filter((value) => value !== undefined);
    if (given.length !== 1) throw usageError("Name a schedule, or add --all or --set");
    if (name === undefined) {
      await pauseMany(run, verb);
      return 0;
    }
    const schedule = await sendScheduleRequest(run.client, `${pathOf(name)}/${verb}`, {
      method: "POST",
    });
    run.report(schedule, () => escapeLine(`${schedule.name}: ${schedule.sentence}`));
  });
}

async function pauseMany(run: CommandRun<PauseOptions>, verb: "pause" | "resume"): Promise<void> {
  const { set } = run.options;
  const path = `/stet/${verb}-schedules`;
  const reply = await run.client.call<BulkScheduleChange>(path, { method: "POST", query: { set } });
  const { changed, left_paused: left } = reply;
  run.report(reply, () => {
    const count = `${changed.length === 1 ? "1 schedule is" : `${changed.length} schedules are`}`;
    const done = `${count} ${verb}d`;
    if (left.length === 0) return done;
    const names = left.slice(0, SHOWN_MAX).join(", ");
    const more = left.length > SHOWN_MAX ? ` and ${left.length - SHOWN_MAX} more` : "";
    return `${done}. Paused before, and left so: ${names}${more}`;
  });
}

function triggerCommand(): Command {
  const command = withYesFlagInHelp(
    adminCommand("trigger", "call now, in addition to the set times"),
  ).argument("<name>");
  return withAction(command, async (run) => {
    const [name = ""] = run.parameters;
    await run.confirmHere(`Call what the schedule ${name} calls, now.`);
    const path = `${pathOf(name)}/trigger`;
    const reply = await run.client.call<TriggerScheduleReply>(path, {
      method: "POST",
    });
    run.report(reply, reply.invocation_id ?? "The call starts when the previous one has ended");
  });
}

interface Range {
  readonly start: string;
  readonly end?: string;
  readonly every?: string;
}

function backfillCommand(): Command {
  const command = withYesFlagInHelp(adminCommand("backfill", "call for each time of a past range"))
    .argument("<name>")
    .requiredOption("--start <time>", "first time that may be due")
    .option("--end <time>", "last time that may be due; by default now")
    .option("--every <duration>", "time between two calls; by default 1s");
  return withAction<Range>(command, async (run) => {
    const { start, end, every } = run.options;
    const [name = ""] = run.parameters;
    await run.confirmHere(`Call ${name} for each time from ${start} to ${end ?? "now"}.`);
    const schedule = await sendScheduleRequest(run.client, `${pathOf(name)}/backfill`, {
      method: "POST",
      body: { start, end, every },
    });
    run.report(schedule, () => escapeLine(`${schedule.name}: ${schedule.sentence}`));
  });
}

function deleteCommand(): Command {
  const command = mutatingCommand("delete", "delete a schedule; running calls continue").argument(
    "<name>",
  );
  return withAction(command, async (run) => {
    const [name = ""] = run.parameters;
    const schedule = await sendScheduleRequest(run.client, pathOf(name));
    await run.confirm(`${name} calls ${schedule.definition.call}, ${schedule.when}.`);
    await run.client.call(pathOf(name), { method: "DELETE" });
    run.report({ name }, `${name} is deleted`);
  });
}
