import type { STREAMS_SERVICE } from "#core/model/index";

/** The console uses this file, and must not load the model for one word. */
const SERVICE: typeof STREAMS_SERVICE = "stet.streams";

interface Target {
  readonly service: string;
  readonly key: string | null;
  readonly scope: string | null;
}

/** The stream that a step calls, as `name` or `@scope/name`; undefined for other targets. */
export function calledStream(target: Target | null | undefined): string | undefined {
  if (target?.service !== SERVICE || !target.key) return undefined;
  const { scope, key } = target;
  return !scope || key.startsWith("@") ? key : `@${scope}/${key}`;
}

/** The full name of a stream that a handler in a scope has named, under its `stet.scope`. */
export function streamInScope(
  name: string,
  scope: string | null,
  rule: string | undefined,
): string {
  if (scope === null || rule === undefined || name.startsWith(`@${scope}/`)) return name;
  return name.startsWith("@") && !rule.includes("confined") ? name : `@${scope}/${name}`;
}
