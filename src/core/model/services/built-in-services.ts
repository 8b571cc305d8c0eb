/** The services that Stet implements itself, and how their calls are routed. */

import { LIMITS_SERVICE } from "../flow/flow.ts";
import { isEventService } from "../outgoing-event.ts";

/** The built-in object whose key is the name of a stream. */
export const STREAMS_SERVICE = "stet.streams";
/** The built-in service that makes signed links. */
export const LINKS_SERVICE = "stet.links";
/** The built-in service that lists objects. */
export const OBJECTS_SERVICE = "stet.objects";

/** Names a `BuiltInCallParser`, which turns a call into the journal command `built-in`. */
export type BuiltInParserName = "streams" | "objects" | "budgets";

/**
 * How a call of a built-in service is handled:
 * - a parser's name: that parser converts it. New services should use this.
 * - `permit`: it becomes the journal command `permit`, which existing logs contain.
 * - `invocation`: it is an ordinary invocation inside the node, with retries and a queue.
 */
export type BuiltInRoute = BuiltInParserName | "permit" | "invocation";

const ROUTES: ReadonlyMap<string, BuiltInRoute> = new Map([
  [STREAMS_SERVICE, "streams"],
  [LINKS_SERVICE, "streams"],
  [OBJECTS_SERVICE, "objects"],
  [LIMITS_SERVICE, "permit"],
]);

/** Returns undefined for a service that is not built in. */
export function builtInRouteOf(service: string, handler?: string): BuiltInRoute | undefined {
  if (service === LIMITS_SERVICE && handler === "budgets") return "budgets";
  return isEventService(service) ? "invocation" : ROUTES.get(service);
}

/**
 * Returns whether calls of a service start no invocation. The callee id that the handler receives
 * for such a call refers to nothing.
 */
export function isInvocationlessService(service: string | undefined): boolean {
  return service !== undefined && (builtInRouteOf(service) ?? "invocation") !== "invocation";
}
