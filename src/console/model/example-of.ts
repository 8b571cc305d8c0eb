/** Generates an example input from a JSON schema. */

type Schema = Readonly<Record<string, unknown>>;

const DEPTH_MAX = 5;
const BY_TYPE: Readonly<Record<string, unknown>> = {
  string: "",
  number: 0,
  integer: 0,
  boolean: false,
  null: null,
};

/** Returns the example as JSON, or an empty string if the schema does not describe a value. */
export function exampleJsonOfSchema(schema: unknown): string {
  if (typeof schema !== "object" || schema === null) return "";
  const value = exampleFor(schema as Schema, schema as Schema, 0);
  return value === undefined ? "" : JSON.stringify(value, null, 2);
}

function exampleFor(schema: Schema, root: Schema, depth: number): unknown {
  if (depth > DEPTH_MAX) return null;
  const {
    default: given,
    examples,
    enum: words,
    type,
    properties,
    items,
    $ref: reference,
  } = schema;
  if (given !== undefined) return given;
  if (Array.isArray(examples)) return examples[0];
  if (schema["const"] !== undefined) return schema["const"];
  if (Array.isArray(words)) return words[0];
  if (typeof reference === "string") return exampleFor(resolve(reference, root), root, depth + 1);
  const choices = (schema["anyOf"] ?? schema["oneOf"] ?? schema["allOf"]) as Schema[] | undefined;
  if (choices?.[0] !== undefined) return exampleFor(choices[0], root, depth + 1);
  if (typeof properties === "object" && properties !== null) {
    const entries = Object.entries(properties as Readonly<Record<string, Schema>>);
    return Object.fromEntries(
      entries.map(([name, inner]) => [name, exampleFor(inner, root, depth + 1)]),
    );
  }
  const first = Array.isArray(type) ? type[0] : type;
  if (first === "array")
    return items === undefined ? [] : [exampleFor(items as Schema, root, depth + 1)];
  return first === "object" ? {} : BY_TYPE[String(first)];
}

/** Resolves a local reference such as `#/$defs/Name`. */
function resolve(reference: string, root: Schema): Schema {
  const parts = reference.split("/").slice(1);
  const found = parts.reduce<unknown>((value, part) => (value as Schema | undefined)?.[part], root);
  return (found ?? {}) as Schema;
}
