/**
 * Writes out the references of a JSON Schema, since several clients drop `$defs`, or send an
 * argument as a text if its schema is a bare `$ref`.
 */
import { isJsonObject, type JsonObject } from "./json-values.ts";

export interface WrittenSchema {
  /** The schema, without `$schema` and `$defs`. */
  readonly root: JsonObject;
  /** The schemas that the remaining references name, each as `#/$defs/{name}`. */
  readonly definitions: JsonObject;
}

/** Copies grow exponentially if each type uses the next one twice. */
const COPIED_BYTES_MAX = 64 * 1024;
const REFERENCE_DEPTH_MAX = 32;
/** The value of each of these keywords is a schema, or a list of schemas. */
const WITH_SCHEMAS = new Set([
  "allOf",
  "anyOf",
  "oneOf",
  "not",
  "if",
  "then",
  "else",
  "contentSchema",
  "items",
  "prefixItems",
  "additionalItems",
  "unevaluatedItems",
  "contains",
  "additionalProperties",
  "unevaluatedProperties",
  "propertyNames",
]);
/** The value of each of these keywords has a schema for each name. */
const WITH_NAMED_SCHEMAS = new Set([
  "properties",
  "patternProperties",
  "dependentSchemas",
  "dependencies",
  "$defs",
  "definitions",
]);
/** Only references need these keywords, and validators refuse two schemas with the same id. */
const DROPPED = new Set([
  "$schema",
  "$id",
  "id",
  "$anchor",
  "$dynamicAnchor",
  "$defs",
  "definitions",
  "$ref",
  "$dynamicRef",
]);
const ANNOTATION = /^(?:title|description|default|examples|deprecated|\$comment|\w+Only|x-.*)$/;

class TooLarge extends Error {
  override readonly name = "TooLarge";
}

/** A reference stays where a type contains itself. Beyond the bounds, all but the root's stay. */
export function writeOut(schema: JsonObject): WrittenSchema {
  try {
    return new SchemaWriter(schema, true).write();
  } catch (error) {
    if (!(error instanceof TooLarge)) throw error;
    return new SchemaWriter(schema, false).write();
  }
}

/** Makes one copy of a schema for `writeOut`. */
class SchemaWriter {
  readonly #document: JsonObject;
  readonly #writesAll: boolean;
  /** The schemas that have an id or an anchor, by the reference that names them. */
  readonly #named = new Map<string, JsonObject>();
  /** The targets of the references that stay, with their names in `$defs`. */
  readonly #kept = new Map<JsonObject, string>();
  readonly #keptNames = new Set<string>();
  #bytesLeft: number;

  constructor(document: JsonObject, writesAll: boolean) {
    this.#document = document;
    this.#writesAll = writesAll;
    this.#bytesLeft = JSON.stringify(document).length + COPIED_BYTES_MAX;
    this.#index(document);
  }

  write(): WrittenSchema {
    const root = this.#copy(this.#document, [this.#document], true);
    const definitions: [string, JsonObject][] = [];
    // The loop also visits the targets that its own copies add.
    for (const [target, name] of this.#kept) definitions.push([name, this.#copy(target, [target])]);
    return { root, definitions: Object.fromEntries(definitions) };
  }

  #index(schema: JsonObject): JsonObject {
    const { $id, $anchor, $dynamicAnchor } = schema;
    if (typeof $id === "string") this.#named.set($id.replace(/#$/, ""), schema);
    for (const name of [$anchor, $dynamicAnchor]) if (name) this.#named.set(`#${name}`, schema);
    return mapSchemas(schema, (part) => this.#index(part));
  }

  /** @param open the schemas that are being copied, from the outermost to this one */
  #copy(schema: JsonObject, open: readonly JsonObject[], isRoot = false): JsonObject {
    const kept = Object.entries(schema).filter(([name]) => !DROPPED.has(name));
    const { allOf, ...others } = Object.fromEntries(kept.map(withoutMapping));
    // Before 2019, a reference could have a description only through an `allOf` around it.
    const only = Array.isArray(allOf) && allOf.length === 1 ? allOf[0] : undefined;
    const isAlias = isJsonObject(only) && Object.keys(others).every((it) => ANNOTATION.test(it));
    const own = mapSchemas(isAlias || allOf === undefined ? others : { ...others, allOf }, (part) =>
      this.#copy(part, open),
    );
    const copied = isAlias ? combine(this.#copy(only, open, isRoot), own) : own;
    const reference = schema["$ref"] ?? schema["$dynamicRef"];
    if (typeof reference !== "string") return copied;
    return combine(this.#follow(reference, open, isRoot), copied);
  }

  #follow(reference: string, open: readonly JsonObject[], isRoot: boolean): JsonObject {
    const target = this.#resolve(reference);
    if (typeof target === "boolean") return target ? {} : { not: {} };
    if (!isJsonObject(target)) return { $ref: reference };
    const isTooDeep = open.length > REFERENCE_DEPTH_MAX;
    if (open.includes(target) || (!this.#writesAll && (isTooDeep || !isRoot))) {
      return { $ref: `#/$defs/${this.#keep(target, reference)}` };
    }
    this.#bytesLeft -= JSON.stringify(target).length;
    if (this.#writesAll && (isTooDeep || this.#bytesLeft < 0)) throw new TooLarge();
    return this.#copy(target, [...open, target], isRoot);
  }

  /** Returns undefined for a reference to another document. */
  #resolve(reference: string): unknown {
    const [base = "", fragment = ""] = reference.split("#");
    let found: unknown = base === "" ? this.#document : this.#named.get(base);
    if (found === undefined || fragment === "") return found;
    if (!fragment.startsWith("/")) return this.#named.get(`#${fragment}`);
    for (const segment of unescapeUri(fragment).split("/").slice(1)) {
      const name = segment.replaceAll("~1", "/").replaceAll("~0", "~");
      found = Object.hasOwn(found ?? {}, name) ? (found as JsonObject)[name] : undefined;
    }
    return found;
  }

  #keep(target: JsonObject, reference: string): string {
    const known = this.#kept.get(target);
    if (known !== undefined) return known;
    let name =
      reference.slice(reference.lastIndexOf("/") + 1).replaceAll(/[^\w.-]/g, "") || "input";
    while (this.#keptNames.has(name)) name += `-${this.#kept.size}`;
    this.#kept.set(target, name);
    this.#keptNames.add(name);
    return name;
  }
}

/** Returns a schema that demands both. The annotations beside a reference win over its target's. */
function combine(target: JsonObject, beside: JsonObject): JsonObject {
  const isApart = (name: string) =>
    !ANNOTATION.test(name) &&
    (Object.hasOwn(target, name) || WITH_SCHEMAS.has(name) || WITH_NAMED_SCHEMAS.has(name));
  if (!Object.keys(beside).some(isApart)) return { ...target, ...beside };
  return { ...beside, allOf: [target, beside["allOf"] ?? []].flat() };
}

/** Replaces the schemas directly inside a schema, and leaves data such as `const` as it is. */
function mapSchemas(schema: JsonObject, change: (part: JsonObject) => JsonObject): JsonObject {
  const each = (part: unknown): unknown => {
    if (Array.isArray(part)) return part.map(each);
    return isJsonObject(part) ? change(part) : part;
  };
  const members = Object.entries(schema).map(([keyword, value]) => {
    if (WITH_SCHEMAS.has(keyword)) return [keyword, each(value)];
    if (!WITH_NAMED_SCHEMAS.has(keyword) || !isJsonObject(value)) return [keyword, value];
    const parts = Object.entries(value).map(([name, part]) => [name, each(part)]);
    return [keyword, Object.fromEntries(parts)];
  });
  return Object.fromEntries(members);
}

/** The `mapping` of OpenAPI's `discriminator`, which Pydantic writes, consists of references. */
function withoutMapping([keyword, value]: [string, unknown]): [string, unknown] {
  const isMapped = keyword === "discriminator" && isJsonObject(value);
  return [keyword, isMapped ? { propertyName: value["propertyName"] } : value];
}

function unescapeUri(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    // Some generators do not escape a percent sign.
    return text;
  }
}
