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
export type BuiltInParserName = "streams" | "objects";

/**
 * New services use a parser. With `permit`, a call becomes the journal command of that name, which
 * stored logs contain. With `invocation`, a call is an ordinary invocation of a deployment inside
 * the node, and so has retries and a queue.
 */
export type BuiltInRoute = BuiltInParserName | "permit" | "invocation";

const ROUTES: ReadonlyMap<string, BuiltInRoute> = new Map([
  [STREAMS_SERVICE, "streams"],
  [LINKS_SERVICE, "streams"],
  [OBJECTS_SERVICE, "objects"],
  [LIMITS_SERVICE, "permit"],
]);

/** Returns undefined for a service that is not built in. */
export function builtInRouteOf(service: string): BuiltInRoute | undefined {
  return isEventService(service) ? "invocation" : ROUTES.get(service);
}

/**
 * Returns whether calls of a service start no invocation. The callee id that the handler receives
 * for such a call refers to nothing.
 */
export function isInvocationlessService(service: string | undefined): boolean {
  return service !== undefined && (builtInRouteOf(service) ?? "invocation") !== "invocation";
}
