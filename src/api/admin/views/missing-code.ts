/**
 * Checks whether an invocation's handler is still registered, and describes what to do if it is
 * not.
 */

import type { InvocationView, MissingDeploymentView, SentencePart } from "#core/api-types/views";
import { type DeploymentId, isEventService } from "#core/model/index";
import { findDeployment, type SchemaSnapshot } from "#runtime/schema/index";
import { plain, quoted, strong } from "./sentence-parts.ts";

/**
 * An invocation's target handler and pinned deployment, which together decide on which deployment
 * it runs.
 */
export interface InvocationTargetAndPin {
  readonly target: { readonly service: string; readonly handler: string };
  /**
   * The deployment on which the invocation started. The protocol version is left out if it is
   * unknown.
   */
  readonly pin:
    | { readonly deploymentId: DeploymentId; readonly protocolVersion?: number }
    | undefined;
}

/**
 * Returns why the invocation's handler cannot be found, or null if its next attempt will find the
 * handler.
 */
export function diagnoseMissingHandler(
  schema: SchemaSnapshot,
  { target: { service, handler }, pin }: InvocationTargetAndPin,
): Omit<MissingDeploymentView, "is_running"> | null {
  // An event needs no deployment, and its last error names a missing destination.
  if (isEventService(service)) return null;
  const latest = schema.resolveHandler(service, handler)?.deploymentId;
  const has = (id: DeploymentId) => schema.resolvePinnedHandler(id, service, handler) !== undefined;
  if (pin === undefined ? latest !== undefined : has(pin.deploymentId)) return null;
  // Calls that were accepted before a deployment was removed still go to that deployment.
  const known = schema.forAcceptedCalls;
  const id = pin?.deploymentId ?? known.resolveHandler(service, handler)?.deploymentId;
  const address = (id && known.deployment(id)?.uri) ?? null;
  const details = {
    deployment: id ?? null,
    address,
    is_bound: pin !== undefined,
    elsewhere: latest !== undefined && canMove(schema, latest, pin) ? latest : null,
  };
  if (id === undefined || address === null) return { reason: "unknown", ...details };
  if (schema.deployment(id) !== undefined) {
    return pin === undefined ? null : { reason: "replaced", ...details };
  }
  const again = findDeployment(schema.document, { uri: address, additionalHeaders: [] }, []);
  return again !== undefined && has(again.id) ? null : { reason: "removed", ...details };
}

/**
 * Returns whether the invocation can move to a deployment. A started invocation keeps its protocol
 * version.
 */
function canMove(
  schema: SchemaSnapshot,
  id: DeploymentId,
  pin: InvocationTargetAndPin["pin"],
): boolean {
  const { minProtocolVersion: min = 0, maxProtocolVersion: max = 0 } = schema.deployment(id) ?? {};
  const { protocolVersion: version = max } = pin ?? {};
  return version >= min && version <= max;
}

/** Describes what is missing, and how the invocation can continue. */
export function describeMissingHandler(
  { reason, deployment, address, elsewhere, is_bound }: MissingDeploymentView,
  state: InvocationView["state"],
): readonly SentencePart[] {
  const isAtRest = state === "waiting" || state === "paused";
  const remedy = is_bound
    ? new Intl.ListFormat("en").format([
        ...(elsewhere === null ? ["register another deployment"] : []),
        ...(isAtRest ? [] : ["pause it"]),
        elsewhere === null ? "resume it there" : "resume it on the latest deployment",
      ])
    : "register a deployment that has its handler";
  switch (reason) {
    case "removed":
      return [
        strong("Its deployment was removed"),
        plain(": it can only continue if "),
        quoted(address ?? ""),
        plain(` still answers, or if you ${remedy}.`),
      ];
    case "replaced":
      return [
        strong("Its deployment no longer has this handler"),
        plain(": register one that has it at "),
        quoted(address ?? ""),
        plain(`, with force, or ${remedy}.`),
      ];
    case "unknown":
      return deployment === null
        ? [strong("No deployment has its handler"), plain(": register one that has it.")]
        : [strong("Its deployment is gone"), plain(`: ${remedy}.`)];
  }
}
