/** The expiry and index settings of a service, from its metadata or from an operator. */
import type { ParseResult } from "#core/model/flow/call-template";
import {
  type IndexField,
  OBJECT_METADATA,
  type ObjectSettingName,
  parseExpiresAfter,
  parseIndexFields,
} from "#core/model/services/object-settings";
import type { StoredService } from "./schema-document.ts";

export interface ObjectSettings {
  readonly expiresAfterMs: number | undefined;
  /** The handler that runs before an object expires. */
  readonly handler: string | undefined;
  readonly fields: readonly IndexField[];
  /** A sentence for each invalid setting, which says where it is declared and what is wrong. */
  readonly problems: readonly string[];
}

const known = new WeakMap<StoredService, ObjectSettings>();

/**
 * Returns the cached expiry and index settings of a service. Earlier versions stored metadata
 * without checking it, so an invalid setting has no effect, and is listed in `problems`.
 */
export function objectSettingsOf(service: StoredService): ObjectSettings {
  const settings = known.get(service) ?? readSettings(service);
  known.set(service, settings);
  return settings;
}

/**
 * Returns the text of a setting. An operator's value overrides the metadata, and an empty value
 * removes the setting.
 */
export function objectSettingText(service: StoredService, name: ObjectSettingName) {
  return (service.options[name] ?? service.metadata?.[OBJECT_METADATA[name]])?.trim() || undefined;
}

function readSettings(service: StoredService): ObjectSettings {
  const problems = service.handlers.flatMap(({ name, metadata }) =>
    Object.values(OBJECT_METADATA)
      .filter((field) => metadata?.[field] !== undefined)
      .map((field) => `${field} of the handler ${service.name}/${name} belongs on its service`),
  );
  function read<T>(
    name: ObjectSettingName,
    parse: (text: string) => ParseResult<T>,
  ): T | undefined {
    const text = objectSettingText(service, name);
    if (text === undefined) return undefined;
    const parsed = findMisplaced(service, name) ?? parse(text);
    if (parsed.ok) return parsed.value;
    problems.push(
      `${OBJECT_METADATA[name]} of the service ${service.name} is wrong: ${parsed.problem}`,
    );
    return undefined;
  }
  const fields = read("index", parseIndexFields) ?? [];
  const handler = read("on_expiry", (text) => readHandler(service, text));
  const afterMs = read("expires_after", parseExpiresAfter);
  // If `on_expiry` names no valid handler, turn expiry off, since that handler was meant to see the
  // state before it is deleted.
  const lacksHandler =
    handler === undefined && objectSettingText(service, "on_expiry") !== undefined;
  const expiresAfterMs = lacksHandler ? undefined : afterMs;
  return { expiresAfterMs, handler: expiresAfterMs ? handler : undefined, fields, problems };
}

function findMisplaced(
  { type }: StoredService,
  name: ObjectSettingName,
): ParseResult<never> | undefined {
  if (type === "service") return { ok: false, problem: "a plain service has no state" };
  if (type !== "workflow" || name === "index") return undefined;
  return { ok: false, problem: "the state of a workflow goes with its retention" };
}

function readHandler({ handlers }: StoredService, name: string): ParseResult<string> {
  const handler = handlers.find((each) => each.name === name);
  if (handler?.type === "exclusive") return { ok: true, value: name };
  const problem = handler ? `${name} is a shared handler` : `the service has no handler ${name}`;
  return { ok: false, problem: `it must name an exclusive handler, and ${problem}` };
}
