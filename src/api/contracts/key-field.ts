/** Finds the request field that holds the key of the called object or workflow. */
import {
  type DescExtension,
  type DescField,
  type DescMessage,
  type DescMethod,
  type DescService,
  type FileRegistry,
  getExtension,
  ScalarType,
} from "@bufbuild/protobuf";
import type { FieldOptions } from "@bufbuild/protobuf/wkt";
import { ServerError } from "#core/errors/index";

/**
 * The field option of `proto/stet/options.proto`. It is found by name, since users may have to give
 * it another number.
 */
const KEY_OPTION = "stet.key";
/** Maximum depth of nested messages that are searched for the option. */
const DEPTH_MAX = 10;
const WRAPPED_KEY = /^google\.protobuf\.(String|U?Int(32|64))Value$/;
const NO_KEYS: ReadonlySet<ScalarType> = new Set([
  ScalarType.DOUBLE,
  ScalarType.FLOAT,
  ScalarType.BOOL,
  ScalarType.BYTES,
]);

/** Returns the fields along a path such as `order.id`, or undefined if the path does not exist. */
export function findFieldPath(
  message: DescMessage,
  path: string,
): readonly DescField[] | undefined {
  const found: DescField[] = [];
  let at: DescMessage | undefined = message;
  for (const name of path.split(".")) {
    const field: DescField | undefined = at?.fields.find(
      (each) => each.name === name || each.jsonName === name,
    );
    if (field === undefined) return undefined;
    found.push(field);
    at = field.fieldKind === "message" ? field.message : undefined;
  }
  return found;
}

/** The settings and options that determine the key fields. */
export interface KeyFieldSettings {
  /**
   * The configured key fields. `order_id` applies to all methods that have that field, and
   * `GetOrder:order.id` to one method.
   */
  readonly settings: readonly string[];
  /**
   * True if the key settings were carried over from the previous contract. A setting that fits no
   * method is then ignored instead of refused.
   */
  readonly isKept: boolean;
  readonly registry: FileRegistry;
}

/**
 * Finds the key field of each method, from the settings or else from the `stet.key` option.
 *
 * @throws ServerError `CONTRACT_INVALID` for a setting that fits no method
 */
export function findKeyFields(
  service: DescService,
  { settings, isKept, registry }: KeyFieldSettings,
): Record<string, string> {
  const read = settings.map(readSetting);
  const used = new Set<KeySetting>();
  const keys = service.methods.flatMap((method): [string, string][] => {
    const setting = read.find(({ method: name, path }) => {
      const isFound = findFieldPath(method.input, path) !== undefined;
      return name === undefined ? isFound : name === method.name && (isFound || !isKept);
    });
    if (setting !== undefined) used.add(setting);
    const path = setting?.path ?? findMarked(method, registry);
    return path === undefined ? [] : [[method.name, requireKeyPath(method, path)]];
  });
  const unused = read.find((setting) => !used.has(setting));
  if (unused === undefined || isKept) return Object.fromEntries(keys);
  throw invalid(`no method of ${service.typeName} has ${unused.text}`);
}

interface KeySetting {
  readonly method: string | undefined;
  readonly path: string;
  readonly text: string;
}

function readSetting(setting: string): KeySetting {
  const [first = "", second] = setting.split(":");
  return second === undefined
    ? { method: undefined, path: first, text: `a field '${first}'` }
    : { method: first, path: second, text: `the name '${first}'` };
}

/** @throws ServerError `CONTRACT_INVALID` if the field does not exist or cannot hold a key */
function requireKeyPath(method: DescMethod, path: string): string {
  const fields = findFieldPath(method.input, path);
  const last = fields?.at(-1);
  if (fields === undefined || last === undefined) {
    throw invalid(`${method.input.typeName}, which ${method.name} takes, has no field '${path}'`);
  }
  if (!canHoldKey(last)) {
    throw invalid(`the field '${path}' of ${method.input.typeName} is neither text nor an integer`);
  }
  return fields.map(({ name }) => name).join(".");
}

function canHoldKey(field: DescField): boolean {
  if (field.fieldKind === "message") return WRAPPED_KEY.test(field.message.typeName);
  return field.fieldKind === "scalar" && !NO_KEYS.has(field.scalar);
}

function findMarked(method: DescMethod, registry: FileRegistry): string | undefined {
  const option = registry.getExtension(KEY_OPTION);
  if (option === undefined) return undefined;
  return findMarkedField(method.input, option, 0);
}

/**
 * Returns the path of the field with the key option. If that field is a message, the search
 * continues inside it.
 */
function findMarkedField(
  message: DescMessage,
  option: DescExtension,
  depth: number,
): string | undefined {
  const marked = message.fields.find(({ proto }) => isMarked(proto.options, option));
  if (marked === undefined || depth > DEPTH_MAX) return undefined;
  const inner =
    marked.fieldKind === "message" ? findMarkedField(marked.message, option, depth + 1) : undefined;
  return inner === undefined ? marked.name : `${marked.name}.${inner}`;
}

function isMarked(options: FieldOptions | undefined, option: DescExtension): boolean {
  return options !== undefined && getExtension(options, option) === true;
}

function invalid(text: string): ServerError {
  return new ServerError("CONTRACT_INVALID", text);
}
