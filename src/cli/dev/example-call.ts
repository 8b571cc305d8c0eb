/** Builds an example `curl` command that the user can copy. */
import { requiresScope } from "#core/api-types/tools";
import type { RegisteredServiceInfo } from "#libraries/endpoint/registration";

/** Maximum depth of nested objects in an example input. */
const DEPTH_MAX = 4;

interface JsonSchema {
  readonly type?: string | readonly string[];
  readonly properties?: Readonly<Record<string, JsonSchema>>;
  readonly enum?: readonly unknown[];
  readonly examples?: readonly unknown[];
  readonly default?: unknown;
}

/**
 * Returns a `curl` command that calls the first handler of a service, or undefined if there is no
 * handler.
 */
export function exampleCurlCommand(
  ingress: string,
  services: readonly RegisteredServiceInfo[],
): string | undefined {
  const service = services.find(({ ty }) => ty === "Service") ?? services[0];
  const [handler] = service?.handlers ?? [];
  if (service === undefined || handler === undefined) return undefined;
  const path = [service.name, ...(service.ty === "Service" ? [] : ["my-key"]), handler.name];
  if (requiresScope(service)) {
    path.unshift("restate", "scope", "my-scope", "call");
  }
  const url = `${ingress}/${path.join("/")}`;
  if (handler.input_description === "none") return `curl -X POST ${url}`;
  const schema = handler.input_json_schema as JsonSchema | undefined;
  const input = JSON.stringify(schema === undefined ? "Ada" : exampleOf(schema, 0));
  const body = `-d '${input.replaceAll("'", "’")}'`;
  // Use -H and -d, since older versions of curl, as on Ubuntu 22.04, have no --json.
  return `curl ${url} -H 'content-type: application/json' ${body}`;
}

function exampleOf(schema: JsonSchema, depth: number): unknown {
  const { type, properties = {}, examples = [], enum: choices = [] } = schema;
  const known = schema.default ?? examples[0] ?? choices[0];
  if (known !== undefined) return known;
  switch (Array.isArray(type) ? type[0] : type) {
    case "object":
      if (depth === DEPTH_MAX) return {};
      return Object.fromEntries(
        Object.entries(properties).map(([name, each]) => [name, exampleOf(each, depth + 1)]),
      );
    case "array":
      return [];
    case "number":
    case "integer":
      return 1;
    case "boolean":
      return true;
    case "null":
      return null;
    default:
      return "Ada";
  }
}
