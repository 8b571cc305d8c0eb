/** OpenAPI 3.1 paths that list the objects of a service that has an index. */
import { OBJECTS_SERVICE } from "#core/model/index";
import { LIST_PAGE_SIZES } from "#runtime/objects/read-query";
import { openApiComponentRef } from "./openapi-components.ts";

type JsonObject = Readonly<Record<string, unknown>>;

const TEXT = { type: "string" };
const VALUE = { type: ["string", "number", "boolean", "null"] };
const BOUND = { type: ["string", "number"] };
const CONDITIONS = { eq: VALUE, gt: BOUND, gte: BOUND, lt: BOUND, lte: BOUND, prefix: TEXT };

export function objectListOpenApiPaths(service: string, fields: readonly string[]): JsonObject {
  if (fields.length === 0) return {};
  const path = [OBJECTS_SERVICE, service];
  return {
    [["", ...path].join("/")]: operationsOf(fields, false),
    [["", ...path.toSpliced(1, 0, "@{scope}")].join("/")]: operationsOf(fields, true),
  };
}

function operationsOf(fields: readonly string[], isScoped: boolean): JsonObject {
  const byField = (schema: JsonObject) => Object.fromEntries(fields.map((name) => [name, schema]));
  const options = {
    sort: { ...TEXT, enum: ["key", ...fields].flatMap((name) => [name, `-${name}`]) },
    limit: {
      type: "integer",
      minimum: 1,
      maximum: LIST_PAGE_SIZES.max,
      default: LIST_PAGE_SIZES.usual,
    },
    cursor: { ...TEXT, description: "From the page before" },
  };
  const filters = fields.flatMap((field) =>
    Object.keys(CONDITIONS).map((how) => {
      const isPlain = how === "eq" && !Object.hasOwn(options, field);
      return [isPlain ? field : `${field}.${how}`, TEXT] as const;
    }),
  );
  const inQuery = [...filters, ...Object.entries(options)].map(([name, schema]) => {
    return { name, in: "query", schema };
  });
  const where = objectOf(byField({ oneOf: [VALUE, objectOf(CONDITIONS)] }));
  const listed = {
    scope: { type: ["string", "null"] },
    key: TEXT,
    values: objectOf(byField(VALUE)),
  };
  const page = {
    objects: { type: "array", items: { ...objectOf(listed), required: Object.keys(listed) } },
    cursor: { type: ["string", "null"], description: "Null on the last page" },
    building: { type: "boolean", description: "The index is still being built" },
    complete: { type: "boolean", description: "False if objects may be missing" },
  };
  const unreadable = {
    ...objectOf({ scope: listed.scope, key: TEXT, field: TEXT }),
    description: "One object whose state for a condition is not JSON",
  };
  const content = jsonOf({ ...objectOf({ ...page, unreadable }), required: Object.keys(page) });
  // Handler names contain no dots, so these operation ids cannot collide with those of handlers.
  const operation = (name: string, parameters: readonly JsonObject[]) => ({
    operationId: `objects.${name}${isScoped ? "Scoped" : ""}`,
    summary: isScoped ? "List the objects of a scope" : "List the objects without a scope",
    parameters: isScoped ? [openApiComponentRef("parameters", "scope"), ...parameters] : parameters,
    responses: {
      "200": { description: "A page of objects", content },
      default: openApiComponentRef("responses", "GenericError"),
    },
  });
  const requestBody = { content: jsonOf(objectOf({ where, ...options })) };
  return { get: operation("list", inQuery), post: { ...operation("find", []), requestBody } };
}

function objectOf(properties: JsonObject): JsonObject {
  return { type: "object", properties };
}

function jsonOf(schema: JsonObject): JsonObject {
  return { "application/json": { schema } };
}
