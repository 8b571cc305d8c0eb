/** Assigns invocations to the old or the new side of a running release. */

import {
  type DeploymentId,
  type InvocationId,
  type InvocationTarget,
  type ReleaseSide,
  xxh3,
} from "#core/model/index";
import type { CallingHandler } from "#core/model/services/calling-handler";
import { type Release, releaseNameOf } from "./release.ts";

/**
 * Each side counts its calls in this many groups. All calls of one key fall into the same group.
 */
export const TALLY_HASH_GROUP_COUNT = 64;

/**
 * A running gradual release that splits a handler's calls between its new deployment and the old
 * deployment.
 */
export interface ReleaseSplit {
  readonly release: Release;
  readonly oldId: DeploymentId;
}

/**
 * The result of assigning an invocation in a gradual release: its deployment (old or new), and the
 * hash group in which it is counted. Both come from a hash of the invocation, or of the first
 * caller in its call chain.
 */
export interface ReleaseSideAssignment {
  readonly deploymentId: DeploymentId;
  /**
   * The release step whose traffic share applied, as an index into the release's history. It is -1
   * if the deployment was not chosen by hash.
   */
  readonly step: number;
  readonly group: number;
}

/**
 * Draws the side of an invocation from a hash of its key, or of its id if it has no key. Every node
 * computes the same result, so nothing is stored. A key keeps its hash for the whole release, so a
 * larger share only moves keys to the new side. The draw uses the share at the time when the
 * invocation first ran, so that its retries stay on the same side.
 */
export function chooseReleaseSide(
  { release, oldId }: ReleaseSplit,
  id: InvocationId,
  { scope = "", key }: Pick<InvocationTarget, "scope" | "key">,
  runningAtMs: number,
): ReleaseSideAssignment {
  const step = release.history.findLastIndex(({ atMs }) => atMs <= runningAtMs);
  const drawn = key === undefined ? id : `${scope}/${key}`;
  const hash = xxh3(Buffer.from(`${releaseNameOf(release)}/${drawn}`));
  const isNew = Number(hash >> 32n) / 2 ** 32 < (release.history[step]?.percent ?? 0) / 100;
  const group = Number(hash % BigInt(TALLY_HASH_GROUP_COUNT));
  return { deploymentId: isNew ? release.deploymentId : oldId, step, group };
}

/**
 * Assigns a call to the same side of a release (old or new deployment) as its caller. The call is
 * counted under the caller's step and counter group.
 */
export function inheritReleaseSide(
  { release, oldId }: ReleaseSplit,
  { isNew, draw }: ReleaseSide,
): ReleaseSideAssignment {
  return { deploymentId: isNew ? release.deploymentId : oldId, step: -1, group: 0, ...draw };
}

/**
 * Returns the side of a release (old or new) that a handler passes on when it calls a plain service
 * of that release. Returns undefined if the handler's own service is not part of the release. Every
 * deployment except the new one counts as the old side.
 */
export function releaseSideOfCaller(
  { release }: ReleaseSplit,
  caller: CallingHandler,
): ReleaseSide | undefined {
  if (!release.services.includes(caller.target.service)) return undefined;
  const name = releaseNameOf(release);
  if (caller.side?.release === name) return caller.side;
  return { release: name, isNew: caller.deploymentId === release.deploymentId };
}
