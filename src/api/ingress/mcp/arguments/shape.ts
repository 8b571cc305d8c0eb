/**
 * Reads from a JSON Schema which types, members and defaults a value can have. This is no
 * validator: the handler's SDK checks the input, and what this file does not understand allows
 * everything.
 */
import { isJsonObject, type JsonObject, jsonTypeOf } from "./json-values.ts";

/** One of the alternatives of a schema, with all that its `allOf` and references demand. */
export interface Variant {
  /** Undefined if the value can have any type. */
  readonly types: readonly string[] | undefined;
  /** The values of `const` or `enum`. */
  readonly values: readonly unknown[] | undefined;
  readonly default: unknown;
  readonly members: ReadonlyMap<string, () => Shape>;
  readonly required: ReadonlySet<string>;
  /** The shape of the members that have no name in the schema. */
  readonly others: (() => Shape) | undefined;
  /** Whether the schema gives a meaning to members beyond `members` and `required`. */
  readonly isOpen: boolean;
  readonly item: ((index: number) => Shape) | undefined;
}

/** A value has to fit one of the variants. */
export type Shape = readonly Variant[];

/** Each value of a call is compared with each variant of its shape. */
const VARIANTS_MAX = 64;
const DEPTH_MAX = 64;
const OPENING_KEYWORDS = [
  "additionalProperties",
  "patternProperties",
  "unevaluatedProperties",
  "propertyNames",
  "dependencies",
  "dependentSchemas",
  "dependentRequired",
  "if",
];
export const ANY: Shape = [
  {
    types: undefined,
    values: undefined,
    default: undefined,
    members: new Map(),
    required: new Set(),
    others: undefined,
    isOpen: true,
    item: undefined,
  },
];

/** @param definitions the schemas that references name as `#/$defs/{name}` */
export function shapeOf(root: JsonObject, definitions: JsonObject): Shape {
  const known = new Map<JsonObject, Shape>();
  const read = (schema: unknown, depth = 0): Shape => {
    if (!isJsonObject(schema) || depth > DEPTH_MAX) return ANY;
    const found = known.get(schema);
    if (found !== undefined) return found;
    // This entry ends the recursion for a schema that is one of its own alternatives.
    known.set(schema, ANY);
    const inner = (part: unknown) => read(part, depth + 1);
    const { $ref, allOf, anyOf, oneOf } = schema;
    const parts = [
      ...(typeof $ref === "string" ? [inner(definitions[$ref.replace("#/$defs/", "")])] : []),
      ...listOf(allOf).map(inner),
      ...[anyOf, oneOf].filter(Array.isArray).map((each) => unite(each.map(inner))),
    ];
    const shape = parts.reduce(intersect, [variantOf(schema, read)]);
    known.set(schema, shape);
    return shape;
  };
  return read(root);
}

export function allowsType(shape: Shape, type: string): boolean {
  return shape.some((variant) => hasType(variant, type));
}

/** Returns the variants of a union that an object can be, by its tags and required members. */
export function variantsFor(value: JsonObject, shape: Shape): Shape {
  const objects = shape.filter((variant) => hasType(variant, "object"));
  const fitting = objects.length > 1 ? objects.filter((each) => fits(value, each)) : objects;
  return fitting.length > 0 ? fitting : unite([objects]);
}

export function fits(value: JsonObject, variant: Variant): boolean {
  for (const name of variant.required) {
    if (!Object.hasOwn(value, name) && !isOptional([variant], name)) return false;
  }
  return Object.entries(value).every(([name, member]) => {
    if (typeof member !== "string" && typeof member !== "boolean") return true;
    return (
      variant.members
        .get(name)?.()
        .some(({ values }) => values?.includes(member) ?? true) ?? true
    );
  });
}

/** The schemas of Zod's output list a member with a default as required, though it is not. */
export function isOptional(shape: Shape, name: string): boolean {
  return shape.every(({ members, required }) => {
    const member = members.get(name);
    return member && (!required.has(name) || member().some((it) => it.default !== undefined));
  });
}

/** Returns the names of an object's members, or undefined if it may have any. */
export function memberNamesOf(shape: Shape): ReadonlySet<string> | undefined {
  const objects = shape.filter((variant) => hasType(variant, "object"));
  const isOpen = objects.some(({ isOpen, members }) => isOpen || members.size === 0);
  if (isOpen || objects.length === 0) return undefined;
  return new Set(objects.flatMap(({ members, required }) => [...members.keys(), ...required]));
}

export function memberShapeOf(shape: Shape, name: string): Shape {
  return unite(shape.map(({ members, others }) => (members.get(name) ?? others)?.() ?? ANY));
}

export function itemShapeOf(shape: Shape, index: number): Shape {
  const lists = shape.filter((variant) => hasType(variant, "array"));
  return unite(lists.map(({ item }) => item?.(index) ?? ANY));
}

function hasType({ types }: Variant, type: string): boolean {
  return types === undefined || types.includes(type);
}

function variantOf(schema: JsonObject, read: (part: unknown) => Shape): Variant {
  const { type, properties, additionalProperties: others, prefixItems, items } = schema;
  const values = "const" in schema ? [schema["const"]] : (schema["enum"] as unknown[] | undefined);
  const named = type === undefined ? values?.map(jsonTypeOf) : ([type].flat() as string[]);
  const members = Object.entries(isJsonObject(properties) ? properties : {});
  const isMap = isJsonObject(others) && schema["patternProperties"] === undefined;
  const first = listOf(prefixItems ?? items);
  return {
    types: named && [...new Set(named), ...(schema["nullable"] === true ? ["null"] : [])],
    values,
    default: schema["default"],
    members: new Map(members.map(([name, member]) => [name, () => read(member)])),
    required: new Set(listOf(schema["required"]) as string[]),
    others: isMap ? () => read(others) : undefined,
    isOpen: OPENING_KEYWORDS.some((keyword) => schema[keyword]),
    item: (prefixItems ?? items) ? (index) => read(first[index] ?? items) : undefined,
  };
}

function unite(shapes: readonly Shape[]): Shape {
  const all = shapes.length === 1 ? (shapes[0] ?? []) : [...new Set(shapes.flat())];
  return all.length === 0 || all.length > VARIANTS_MAX ? ANY : all;
}

/** Where both demand something, the outer variant counts. So the result never allows too little. */
function intersect(outer: Shape, inner: Shape): Shape {
  const both = (a: Variant, b: Variant): Variant => ({
    types: a.types ?? b.types,
    values: a.values ?? b.values,
    default: a.default === undefined ? b.default : a.default,
    // The alternatives of a union narrow the members that it declares for all of them.
    members: new Map([...a.members, ...b.members]),
    required: a.required.union(b.required),
    others: a.others ?? b.others,
    isOpen: a.isOpen || b.isOpen,
    item: a.item ?? b.item,
  });
  return unite(outer.map((a) => inner.map((b) => both(a, b))));
}

function listOf(value: unknown): readonly unknown[] {
  return Array.isArray(value) ? value : [];
}
