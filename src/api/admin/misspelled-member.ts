/**
 * Finds an unknown field in a request body that is probably a misspelling of a known field. The
 * route would silently drop it, so a token created with `limit` or `scopes` instead of `limits`
 * would have no limits.
 */
import { z } from "zod";
import { suggestKey } from "#platform/config/suggestion";

const NAME_LENGTH_MAX = 100;

/**
 * Returns an error message for the first misspelled field, if there is any.
 *
 * @param json a body that has passed the schema
 */
export function findMisspelledMember(schema: z.ZodType, json: unknown): string | undefined {
  const inner = unwrap(schema);
  if (inner instanceof z.ZodArray && Array.isArray(json)) {
    return firstOf(json, (item) => findMisspelledMember(inner.element as z.ZodType, item));
  }
  if (!(inner instanceof z.ZodObject) || typeof json !== "object" || json === null)
    return undefined;
  const absent = Object.keys(inner.shape).filter((name) => !Object.hasOwn(json, name));
  return firstOf(Object.entries(json), ([name, value]) => {
    if (Object.hasOwn(inner.shape, name)) return findMisspelledMember(inner.shape[name], value);
    if (name.length > NAME_LENGTH_MAX) return undefined;
    const outer = absent.find((each) => hasMember(inner.shape[each], name));
    const meant = outer === undefined ? suggestKey(name, absent) : `${outer}.${name}`;
    return meant && `unknown field \`${name}\`: did you mean \`${meant}\`?`;
  });
}

function hasMember(schema: z.ZodType, name: string): boolean {
  const inner = unwrap(schema);
  return inner instanceof z.ZodObject && Object.hasOwn(inner.shape, name);
}

/** Removes `optional`, `nullable` and `default`. */
function unwrap(schema: z.ZodType): z.ZodType {
  return "innerType" in schema.def ? unwrap(schema.def.innerType as z.ZodType) : schema;
}

function firstOf<T>(items: readonly T[], find: (item: T) => string | undefined) {
  return items
    .values()
    .map(find)
    .find((found) => found !== undefined);
}
