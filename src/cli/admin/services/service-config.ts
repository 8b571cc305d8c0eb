import { Argument, type Command, Option } from "commander";
import { parse as parseToml, stringify as printToml } from "smol-toml";
import { urlPath } from "#base/url-path";
import type { ServiceReply } from "#core/api-types/registry";
import { SERVICE_SETTINGS } from "#core/model/index";
import { adminCommand, changingCommand, commandGroup, type Run, runs } from "../../command.ts";
import { OperatorError, usageError } from "../../operator/operator-error.ts";
import { parseCount } from "../../operator/operator-values.ts";
import { editText } from "../editor.ts";
import { readService } from "../registry.ts";

/** Settings that only the deployment decides. */
const SHOWN_ONLY: readonly (readonly [name: string, description: string])[] = [
  ["enable_lazy_state", "whether state is read when a handler asks for it"],
  ["state_preload_policy", "which state is sent along with each call"],
  ["retry_policy", "when failed attempts are repeated"],
];

export function serviceConfigCommands(): Command {
  const name = () => new Argument("<service>", "name of the service");
  const view = adminCommand("view", "show the settings of a service").addArgument(name());
  const edit = changingCommand("edit", "change the settings in an editor").addArgument(name());
  const patch = changingCommand("patch", "change the given settings; the others stay").addArgument(
    name(),
  );
  for (const { name, type, description, words } of SERVICE_SETTINGS) {
    const option = new Option(`--${name.replaceAll("_", "-")} <${type}>`, description);
    const choices = type === "boolean" ? ["true", "false"] : words;
    patch.addOption(choices === undefined ? option : option.choices(choices));
  }
  return commandGroup("config", "settings of a service; registering it again resets them", [
    runs(view, async (run) => {
      const service = await readService(run.client, run.parameters[0] ?? "");
      const changeable = SERVICE_SETTINGS.map(
        ({ name, description }) => [name, description] as const,
      );
      const shown = [...changeable, ...SHOWN_ONLY].filter(
        ([setting]) => (service[setting] ?? null) !== null,
      );
      const rows = shown.flatMap(([setting, what]) => rowsOf(setting, service[setting], what));
      const picked = Object.fromEntries(shown.map(([setting]) => [setting, service[setting]]));
      run.report({ name: service.name, ...picked }, () =>
        run.table(["SETTING", "VALUE", "WHAT IT IS"], rows),
      );
    }),
    runs(edit, async (run) => {
      const service = await readService(run.client, run.parameters[0] ?? "");
      const known = SERVICE_SETTINGS.filter((each) => (service[each.name] ?? null) !== null);
      const before = printToml(Object.fromEntries(known.map(({ name }) => [name, service[name]])));
      const hints = SERVICE_SETTINGS.map((each) => `# ${each.name}: ${each.description}\n`).join(
        "",
      );
      const use = async (text: string): Promise<0> => {
        return applyChanges(run, service, readSettings(text));
      };
      const edited = { text: `${hints}\n${before}`, extension: "toml", use };
      return editText(edited, run.environment.variables);
    }),
    runs<Record<string, string>>(patch, async (run) => {
      const options = run.options as Readonly<Record<string, string>>;
      const given = SERVICE_SETTINGS.flatMap(({ name, type }) => {
        const value = options[camelCase(name)];
        if (value === undefined) return [];
        const count = type === "count" ? parseCount(value, { min: 0, name }) : undefined;
        return [[name, count ?? (type === "boolean" ? value === "true" : value)] as const];
      });
      if (given.length === 0) throw usageError("Nothing to change: name a setting");
      const service = await readService(run.client, run.parameters[0] ?? "");
      return applyChanges(run, service, Object.fromEntries(given));
    }),
  ]);
}

async function applyChanges(
  run: Run,
  service: ServiceReply,
  wanted: Readonly<Record<string, unknown>>,
): Promise<0> {
  const changes = Object.entries(wanted).filter(([name, value]) => service[name] !== value);
  const rows = changes.map(([name, value]) => [name, printed(service[name]), printed(value)]);
  const body = Object.fromEntries(changes);
  if (changes.length === 0 || run.options.dryRun === true) {
    const isDry = run.options.dryRun === true;
    run.report({ changes: body, dry_run: isDry }, () =>
      changes.length === 0 ? "Nothing changes" : run.table(["SETTING", "NOW", "WOULD BE"], rows),
    );
    return 0;
  }
  run.show(run.table(["SETTING", "NOW", "THEN"], rows));
  await run.confirm(`Change ${service.name}?`);
  const path = urlPath`/services/${service.name}`;
  const changed = await run.client.call<ServiceReply>(path, { method: "PATCH", body });
  // A server that knows such a setting shows it once it is set, even if it is empty.
  const ignored = SERVICE_SETTINGS.filter(
    ({ name, type }) => type === "text" && name in body && changed[name] === undefined,
  );
  if (ignored.length > 0) {
    const names = ignored.map(({ name }) => name).join(", ");
    const text = `This server is of an earlier release, and has ignored ${names}`;
    throw new OperatorError("UPGRADE_UNFINISHED", text);
  }
  run.report(changed, `${service.name} is changed`);
  return 0;
}

function readSettings(text: string): Readonly<Record<string, unknown>> {
  let settings: Readonly<Record<string, unknown>>;
  try {
    settings = parseToml(text);
  } catch (error) {
    throw usageError(`What was written is no TOML: ${(error as Error).message}`);
  }
  const unknown = Object.keys(settings).filter(
    (name) => !SERVICE_SETTINGS.some((each) => each.name === name),
  );
  if (unknown.length === 0) return settings;
  throw usageError(`There is no setting ${unknown.join(", ")}`);
}

/** One row, or one for each part of the setting. */
function rowsOf(setting: string, value: unknown, what: string): (string | undefined)[][] {
  if (value === null || typeof value !== "object") return [[setting, printed(value), what]];
  const parts = Object.entries(value).filter(([, part]) => part !== null);
  return parts.map(([name, part]) => [`${setting}.${name}`, printed(part), what]);
}

function printed(value: unknown): string | undefined {
  return value === undefined || value === null ? undefined : String(value);
}

function camelCase(name: string): string {
  return name.replace(/_(.)/g, (_, letter: string) => letter.toUpperCase());
}
