import type { STREAMS_SERVICE } from "#core/model/index";

/**
 * A copy of `STREAMS_SERVICE`. The console imports this file, and should not have to load
 * `core/model`.
 */
const SERVICE: typeof STREAMS_SERVICE = "stet.streams";

interface Target {
  readonly service: string;
  readonly key: string | null;
  readonly scope: string | null;
}

/**
 * Returns the stream that a step calls, as `name` or `@scope/name`, or undefined if the target is
 * not a stream.
 */
export function streamNameOfTarget(target: Target | null | undefined): string | undefined {
  if (target?.service !== SERVICE || !target.key) return undefined;
  const { scope, key } = target;
  return !scope || key.startsWith("@") ? key : `@${scope}/${key}`;
}

/**
 * Returns the full name of a stream that a handler has named, given the handler's scope and the
 * `stet.scope` metadata of its service (`rule`).
 */
export function qualifyStreamName(
  name: string,
  scope: string | null,
  rule: string | undefined,
): string {
  if (scope === null || rule === undefined || name.startsWith(`@${scope}/`)) return name;
  return name.startsWith("@") && !rule.includes("confined") ? name : `@${scope}/${name}`;
}
