/**
 * Retries the lookup of an unknown service with the latest registry, since this node may not have
 * received its registration yet.
 */
import { IngressError } from "#runtime/submit/ingress-error";
import type { RouteEnvironment } from "./http/environment.ts";
import type { IngressRequest } from "./http/ingress-request.ts";

/**
 * Paths that load balancers probe. They fail as unknown services without a retry against the latest
 * registry, so that balancers get the usual error even while the metadata group has no leader.
 */
const PROBES: ReadonlySet<string> = new Set(["/", "/AWS.ALB/healthcheck"]);

/**
 * Handles a failure of `find`. If a service or handler was unknown, calls `find` again with the
 * latest registry.
 *
 * @throws the given error, if it has any other cause
 */
export function retryWithLatestRegistry<T>(
  error: unknown,
  { request, environment }: { request: IngressRequest; environment: RouteEnvironment },
  find: () => T | Promise<T>,
): Promise<T> {
  const { catchUp } = environment;
  const code = error instanceof IngressError ? error.code : undefined;
  const isUnknown = code === "SERVICE_NOT_FOUND" || code === "HANDLER_NOT_FOUND";
  if (!isUnknown || catchUp === undefined || PROBES.has(request.path)) throw error;
  return catchUp().then((isLatest) => {
    if (isLatest) return find();
    const text =
      "this node does not know the service or handler, and cannot ask whether it is new. Try again";
    throw new IngressError("NOT_LEADER", text);
  });
}
