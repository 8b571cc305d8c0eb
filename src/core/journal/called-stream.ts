import type { STREAMS_SERVICE } from "#core/model/index";

/**
 * The name of the built-in streams service. It repeats `STREAMS_SERVICE`, so that the console can
 * import this file without loading `core/model`.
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
 * Returns a stream's full name, adding the handler's scope (`@scope/name`) if it applies. That
 * depends on the token of the call, and on `rule`, the `stet.scope` metadata of its service.
 */
export function qualifyStreamName(
  name: string,
  { scope, confined_to }: { readonly scope: string | null; readonly confined_to?: string },
  rule: string | undefined,
): string {
  if (confined_to !== undefined) return qualifyStreamName(name, { scope: confined_to }, "confined");
  if (scope === null || rule === undefined || rule === "shared") return name;
  if (name.startsWith(`@${scope}/`)) return name;
  return name.startsWith("@") && !rule.includes("confined") ? name : `@${scope}/${name}`;
}
