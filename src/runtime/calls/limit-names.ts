/** Which limits the handlers of a registry name in their metadata. */

import type { SchemaView } from "#runtime/schema/index";

/** The first components of their paths; undefined stands for one that a call fills in. */
type Names = ReadonlySet<string | undefined>;

const known = new WeakMap<SchemaView, { readonly version: number; readonly names: Names }>();

/** Whether the limit of some handler has this name, or may come to have it. */
export function mayNameLimit(schema: SchemaView, name: string): boolean {
  let found = known.get(schema);
  if (found?.version !== schema.version) {
    found = { version: schema.version, names: namesIn(schema) };
    known.set(schema, found);
  }
  return found.names.has(name) || found.names.has(undefined);
}

function namesIn(schema: SchemaView): Names {
  const names = new Set<string | undefined>();
  for (const service of schema.serviceNames()) {
    for (const handler of schema.handlerNames(service)) {
      const first = schema.resolveHandler(service, handler)?.flow?.limit?.[0];
      if (first === undefined) continue;
      names.add(first.every((part) => typeof part === "string") ? first.join("") : undefined);
    }
  }
  return names;
}
