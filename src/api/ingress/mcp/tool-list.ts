/** The tools that a client sees, and how their arguments become the key and input of a call. */
import { findJsonValue } from "#core/model/json/json-scan";
import { WAIT_TOOL } from "#core/model/tools";
import { EMPTY_BODY } from "#platform/listener/server-exchange";
import type { RegisteredTool } from "#runtime/schema/tools";
import { invalidArgument } from "#runtime/submit/ingress-error";
import { allowedKeyPatterns, isWithinRestrictions } from "#security/permissions/token-restrictions";
import type { McpServices, RouteEnvironment } from "../http/environment.ts";
import type { IngressRequest } from "../http/ingress-request.ts";

/** An admitted request of an MCP client. */
export interface McpRequest {
  readonly request: IngressRequest;
  readonly environment: RouteEnvironment;
  readonly mcp: McpServices;
  readonly scope: string | undefined;
  /** The time after which a tool call gets a handle, and the time that `wait_for_result` waits. */
  readonly firstMs: number;
  readonly waitMs: number;
  readonly body: Uint8Array;
}

type JsonObject = Readonly<Record<string, unknown>>;

const KEY_BYTES_MAX = 1024;
const WAIT_DEFINITION = {
  name: WAIT_TOOL,
  description:
    "Waits for a tool call that is still running, and returns its result. If the call needs more " +
    "time, use this tool again with the same handle.",
  inputSchema: {
    type: "object",
    properties: { handle: { type: "string", description: "The handle that the call returned" } },
    required: ["handle"],
  },
  annotations: { readOnlyHint: true },
};
/** These keywords stay at the root when a schema becomes the member `input`. */
const OF_ROOT = ["$schema", "$defs", "definitions"];
const definitions = new WeakMap<RegisteredTool, { readonly name: string }>();

/** Whether the client's token may call a tool in the request's scope, with at least one key. */
export function mayCall({ service }: RegisteredTool, { environment, scope }: McpRequest): boolean {
  const target = { service: service.name, scope };
  if (service.type === "service") return isWithinRestrictions(environment.limits, target);
  return allowedKeyPatterns(environment.limits, target)?.length !== 0;
}

export function listTools(asked: McpRequest): readonly object[] {
  const { handlers } = asked.environment;
  const lacksScope = ({ service, handler }: RegisteredTool) => {
    const found = asked.scope === undefined ? handlers.service(service.name) : undefined;
    return found && handlers.handler(found, handler.name)?.resolved.scopeRule?.isRequired;
  };
  const tools = [...asked.mcp.tools().values()].filter(
    (it) => mayCall(it, asked) && !lacksScope(it),
  );
  if (tools.length === 0) return [];
  return [...tools.map(definitionOf), WAIT_DEFINITION].sort((a, b) => (a.name < b.name ? -1 : 1));
}

function definitionOf(tool: RegisteredTool): { readonly name: string } {
  const { name, once, service, handler } = tool;
  const definition = definitions.get(tool) ?? {
    name,
    description: handler.documentation || `Calls ${service.name}/${handler.name}`,
    inputSchema: argumentsSchemaOf(tool),
    ...(once && { annotations: { idempotentHint: true } }),
  };
  definitions.set(tool, definition);
  return definition;
}

/** Returns undefined if the handler takes no input. */
function inputSchemaOf({ handler: { input } }: RegisteredTool): JsonObject | undefined {
  return input?.contentType === undefined ? undefined : (input.jsonSchema as JsonObject);
}

/** Returns the names of a tool's arguments, or undefined if the arguments are the input itself. */
function argumentNamesOf(tool: RegisteredTool): readonly string[] | undefined {
  const [schema, hasKey] = [inputSchemaOf(tool), tool.service.type !== "service"];
  if (!hasKey && schema?.["type"] === "object") return undefined;
  return [...(hasKey ? ["key"] : []), ...(schema ? ["input"] : [])];
}

function argumentsSchemaOf(tool: RegisteredTool): JsonObject {
  const [schema = {}, names] = [inputSchemaOf(tool), argumentNamesOf(tool)];
  if (names === undefined) {
    // Clients refuse the whole list if a property's schema is a boolean, which Go and Rust write.
    const properties = Object.entries(schema["properties"] ?? {}).map(([name, own]) => {
      return [name, own === true ? {} : own || { not: {} }];
    });
    return { ...schema, properties: Object.fromEntries(properties) };
  }
  const members = Object.entries(withMovedReferences(schema)).filter(([name]) => name !== "$id");
  const select = (isOfRoot: boolean) =>
    Object.fromEntries(members.filter(([name]) => OF_ROOT.includes(name) === isOfRoot));
  const key = { type: "string", description: `The key that selects one ${tool.service.name}` };
  const properties = names.map((name) => [name, name === "key" ? key : select(false)]);
  const own = { properties: Object.fromEntries(properties), required: names };
  return { ...select(true), type: "object", ...own, additionalProperties: false };
}

/** Redirects the references to a schema's root, and to its parts, to the member `input`. */
function withMovedReferences(schema: JsonObject): JsonObject {
  const id = typeof schema["$id"] === "string" ? schema["$id"].replace(/#$/, "") : "";
  return JSON.parse(JSON.stringify(schema), (name, value) => {
    if (name !== "$ref" || typeof value !== "string") return value;
    const [base, pointer = ""] = value.split("#");
    if (base !== "" && base !== id) return value;
    const isKept = /^(?:[^/]|\/(?:\$defs|definitions)\/)/.test(pointer);
    return isKept ? `#${pointer}` : `#/properties/input${pointer}`;
  });
}

/**
 * Returns the key and the payload of a call. The payload is the client's own text, so that numbers
 * keep all their digits. The handler's SDK checks it against the schema.
 *
 * @throws IngressError
 */
export function readArguments(tool: RegisteredTool, given: JsonObject, body: Uint8Array) {
  const names = argumentNamesOf(tool);
  if (names === undefined) return { key: undefined, payload: Buffer.from(argumentsTextOf(body)) };
  const missing = names.find((name) => !Object.hasOwn(given, name));
  const unknown = Object.keys(given).find((name) => !names.includes(name));
  if (missing !== undefined || unknown !== undefined) {
    const problem = missing ? `'${missing}' is missing` : `'${unknown}' is unknown`;
    const taken = names.map((name) => `'${name}'`).join(" and ") || "none";
    throw invalidArgument(`${problem}. The arguments of the tool are: ${taken}`);
  }
  const { key } = given;
  if (key !== undefined && !isKey(key)) {
    throw invalidArgument(`'key' has to be a text of 1 to ${KEY_BYTES_MAX} bytes`);
  }
  if (!names.includes("input")) return { key, payload: EMPTY_BODY };
  const input = findJsonValue(body, ["params", "arguments", "input"]);
  return { key, payload: Buffer.from(typeof input === "string" ? input : "null") };
}

export function argumentsTextOf(body: Uint8Array): string {
  const text = findJsonValue(body, ["params", "arguments"]);
  return typeof text === "string" ? text : "{}";
}

function isKey(key: unknown): key is string {
  if (typeof key !== "string" || key === "") return false;
  return key.isWellFormed() && Buffer.byteLength(key) <= KEY_BYTES_MAX;
}
