/** The schema of a tool's arguments, and how they become the key and the input of a call. */
import { findJsonValue } from "#core/model/json/json-scan";
import { EMPTY_BODY } from "#platform/listener/server-exchange";
import type { RegisteredTool } from "#runtime/schema/tools";
import { invalidArgument } from "#runtime/submit/ingress-error";
import { isJsonObject, type JsonObject, parseExactly, printValue } from "./json-values.ts";
import { essenceOf, repairInput } from "./normalize.ts";
import { allowsType, fits, memberNamesOf, type Shape, shapeOf } from "./shape.ts";
import { writeOut } from "./write-out.ts";

interface Signature {
  readonly schema: JsonObject;
  /** Undefined if the handler takes no input. */
  readonly shape: Shape | undefined;
  /** Whether the input is the argument `input`. Otherwise, the arguments are the input itself. */
  readonly isWrapped: boolean;
  /** The same for the schema that Stet 0.5 lists. Clients may still send that form. */
  readonly wasWrapped: boolean;
}

export interface ToolArguments {
  readonly key: string | undefined;
  readonly payload: Uint8Array;
  /** The client's own text, in the form of the schema that Stet 0.5 lists. */
  readonly earlierText: string;
  /** Returns a value that is equal for all spellings of these arguments. */
  essence(): unknown;
  /** Returns the same without the input's unnamed members, unless the schema takes any member. */
  readonly namedEssence?: (() => unknown) | undefined;
}

const KEY_BYTES_MAX = 1024;
/** The APIs of models refuse the whole list of tools if one has any of these at its root. */
const NOT_AT_ROOT = ["oneOf", "anyOf", "allOf", "enum", "not", "$ref"];
const signatures = new WeakMap<RegisteredTool, Signature>();

export function argumentsSchemaOf(tool: RegisteredTool): JsonObject {
  return signatureOf(tool).schema;
}

function signatureOf(tool: RegisteredTool): Signature {
  const signature = signatures.get(tool) ?? buildSignature(tool);
  signatures.set(tool, signature);
  return signature;
}

function buildSignature({ service, handler }: RegisteredTool): Signature {
  const takesInput = handler.input?.contentType !== undefined;
  const declared = (takesInput ? handler.input?.jsonSchema : {}) as JsonObject;
  const { root, definitions } = writeOut(declared);
  const shape = shapeOf(root, definitions);
  const hasKey = service.type !== "service";
  const wasWrapped = hasKey || declared["type"] !== "object";
  const isPlain = root["type"] === "object" && !NOT_AT_ROOT.some((name) => name in root);
  // If `{ "input": {…} }` could be the input itself, the two forms could not be told apart.
  const isWrapped = hasKey || !isPlain || (wasWrapped && mayHoldObjectAsInput(shape));
  const isObject = shape.every(({ types }) => `${types}` === "object");
  const named = {
    ...(hasKey && {
      key: { type: "string", description: `The key that selects one ${service.name}` },
    }),
    ...(takesInput && { input: isObject ? { type: "object", ...root } : root }),
  };
  const own = isWrapped
    ? { properties: named, required: Object.keys(named), additionalProperties: false }
    : { ...root, properties: withoutBooleans(root["properties"] ?? {}) };
  const schema = {
    ...("$schema" in declared && { $schema: declared["$schema"] }),
    type: "object",
    ...own,
    ...(Object.keys(definitions).length > 0 && { $defs: definitions }),
  };
  return { schema, shape: takesInput ? shape : undefined, isWrapped, wasWrapped };
}

/** Clients refuse the whole list if a property's schema is a boolean, which Go and Rust write. */
function withoutBooleans(properties: object): JsonObject {
  const all = Object.entries(properties);
  return Object.fromEntries(
    all.map(([name, own]) => [name, own === true ? {} : own || { not: {} }]),
  );
}

function mayHoldObjectAsInput(shape: Shape): boolean {
  return shape.some(({ members, others }) => {
    const member = members.get("input") ?? others;
    return member === undefined ? members.size === 0 : allowsType(member(), "object");
  });
}

/**
 * Reads the arguments in a message. Unless the input needs a repair, the payload is the client's
 * own text. The handler's SDK checks it against the schema.
 *
 * @throws IngressError
 */
export function readArguments(tool: RegisteredTool, body: Uint8Array): ToolArguments {
  const signature = signatureOf(tool);
  const { shape, wasWrapped } = signature;
  const text = argumentsTextOf(body);
  const given = parseExactly(text) as JsonObject;
  const isWrapped = isWrappedForm(given, signature);
  const names = [...(tool.service.type === "service" ? [] : ["key"]), ...(shape ? ["input"] : [])];
  const key = isWrapped ? readKey(given, names) : undefined;
  if (shape === undefined)
    return { key, payload: EMPTY_BODY, earlierText: text, essence: () => given };
  const sent = isWrapped ? given["input"] : given;
  const input = repairInput(sent, shape, tool.once);
  const own = isWrapped ? findJsonValue(body, ["params", "arguments", "input"]) : text;
  const payload = input === sent && typeof own === "string" ? own : printValue(input, false);
  const essence = (value = input) => {
    const plain = essenceOf(value, shape);
    // The essence has the earlier form, so that most calls keep their key through an upgrade.
    return wasWrapped ? { ...(key !== undefined && { key }), input: plain } : plain;
  };
  const known = tool.once && isJsonObject(input) ? memberNamesOf(shape) : undefined;
  const namedEssence = known && (() => essence(pick(input as JsonObject, known)));
  const reformed = wasWrapped ? `{"input":${text}}` : printValue(sent, false);
  const earlierText = isWrapped === wasWrapped ? text : reformed;
  return { key, payload: Buffer.from(payload), earlierText, essence, namedEssence };
}

function pick(object: JsonObject, names: ReadonlySet<string>): JsonObject {
  return Object.fromEntries(Object.entries(object).filter(([name]) => names.has(name)));
}

function argumentsTextOf(body: Uint8Array): string {
  const text = findJsonValue(body, ["params", "arguments"]);
  return typeof text === "string" ? text : "{}";
}

/** Tells the two forms apart, for a tool whose form has changed since Stet 0.5. */
function isWrappedForm(given: JsonObject, { shape = [], isWrapped, wasWrapped }: Signature) {
  if (isWrapped === wasWrapped) return isWrapped;
  if (Object.keys(given).length !== 1 || !Object.hasOwn(given, "input")) return false;
  const isMember = shape.some(
    (variant) => (variant.members.has("input") || variant.others) && fits(given, variant),
  );
  const { input } = given;
  return !isMember || (isJsonObject(input) && shape.some((variant) => fits(input, variant)));
}

/** Checks that the arguments are the expected ones, and returns `key`. */
function readKey(given: JsonObject, names: readonly string[]): string | undefined {
  const missing = names.find((name) => !Object.hasOwn(given, name));
  const unknown = Object.keys(given).find((name) => !names.includes(name));
  if (missing !== undefined || unknown !== undefined) {
    const problem = missing ? `'${missing}' is missing` : `'${unknown}' is unknown`;
    const taken = names.map((name) => `'${name}'`).join(" and ") || "none";
    throw invalidArgument(`${problem}. The arguments of the tool are: ${taken}`);
  }
  const { key } = given;
  if (key === undefined || isKey(key)) return key;
  throw invalidArgument(`'key' has to be a text of 1 to ${KEY_BYTES_MAX} bytes`);
}

function isKey(key: unknown): key is string {
  if (typeof key !== "string" || key === "") return false;
  return key.isWellFormed() && Buffer.byteLength(key) <= KEY_BYTES_MAX;
}
