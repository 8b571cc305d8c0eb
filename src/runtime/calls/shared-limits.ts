import { matchesWildcard } from "#base/fits-pattern";
import { type SchemaView, templateToGlob } from "#runtime/schema/index";
import type { IsSharedLimit } from "#security/permissions/rule-visibility";

/**
 * Returns a predicate that tells whether a name can be the first component of a limit path in any
 * handler's metadata. Paths that begin with `{scope}` are ignored, since only one scope's calls
 * count against them.
 */
export function sharedLimitMatcher(schema: SchemaView): IsSharedLimit {
  const patterns = new Set<string>();
  for (const service of schema.serviceNames()) {
    for (const handler of schema.handlerNames(service)) {
      const first = schema.resolveHandler(service, handler)?.flow?.limit?.[0] ?? [];
      const [only] = first;
      if (first.length === 1 && typeof only === "object" && only.kind === "scope") continue;
      patterns.add(templateToGlob(first));
    }
  }
  for (const { pattern } of schema.appBounds?.values() ?? []) patterns.add(pattern);
  const all = [...patterns];
  return (name) => all.some((pattern) => matchesWildcard(pattern, name));
}
