import type { HandlerCache, ServiceEntry } from "#runtime/calls/handler-cache";
import { badPathShape, serviceNotFound } from "#runtime/submit/ingress-error";
import type { InvokePath } from "./invoke.ts";
import { decodePathSegment } from "./request-path.ts";

const SHORT_SHAPE = "either /:service-name/:handler or /:object-name/:object-key/:handler";

/** The valid long paths, such as `/restate/call/…`, as error messages list them. */
export const LONG_INVOKE_PATH_PATTERNS =
  "/restate/call/:service/:handler, /restate/send/:service/:handler, " +
  "/restate/scope/:scope/call/:service/:handler, /restate/attach/:invocation_id, " +
  "/restate/output/:invocation_id, or /restate/lookup";

/**
 * Parses `/{service}[/{key}]/{handler}[/send]`.
 *
 * @throws IngressError if the service is unknown or, failing that, if the path is malformed
 */
export function parseShortInvokePath(
  segments: readonly string[],
  handlers: HandlerCache,
): InvokePath {
  const service = findService(segments[0] as string, handlers);
  const { key, handler, rest } = readKeyAndHandlerSegments(segments, 1, service);
  const mode = rest === segments.length ? "call" : "send";
  const complete = mode === "call" || (segments[rest] === "send" && rest + 1 === segments.length);
  if (handler === undefined || !complete) throw badPathShape(SHORT_SHAPE);
  return { service, handler, key, scope: undefined, mode };
}

/**
 * Reads `{call|send}/{service}[/{key}]/{handler}`, from segment `start` on.
 *
 * @throws IngressError
 */
export function parseLongInvokePath(
  segments: readonly string[],
  options: { readonly start: number; readonly scope: string | undefined },
  handlers: HandlerCache,
): InvokePath {
  const { start, scope } = options;
  const mode = segments[start];
  const name = segments[start + 1];
  if ((mode !== "call" && mode !== "send") || name === undefined)
    throw badPathShape(LONG_INVOKE_PATH_PATTERNS);
  const service = findService(name, handlers);
  const { key, handler, rest } = readKeyAndHandlerSegments(segments, start + 2, service);
  if (handler === undefined || rest !== segments.length)
    throw badPathShape(LONG_INVOKE_PATH_PATTERNS);
  return { service, handler, key, scope, mode };
}

/** @throws IngressError if the service is not registered */
export function findService(name: string, handlers: HandlerCache): ServiceEntry {
  const service = handlers.service(name);
  if (service === undefined) throw serviceNotFound(name);
  return service;
}

interface TargetSegments {
  readonly key: string | undefined;
  readonly handler: string | undefined;
  /** Index of the segment after the handler. */
  readonly rest: number;
}

/** Reads the key, if the service has keys, and the handler. */
export function readKeyAndHandlerSegments(
  segments: readonly string[],
  start: number,
  service: ServiceEntry,
): TargetSegments {
  if (service.type === "service") {
    return { key: undefined, handler: segments[start], rest: start + 1 };
  }
  const key = segments[start];
  const decoded = key === undefined ? undefined : decodePathSegment(key);
  return { key: decoded, handler: segments[start + 1], rest: start + 2 };
}
