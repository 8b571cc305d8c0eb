/** Which side of a running release takes an invocation. */
import type { CallingHandler } from "#core/model/calling-handler";
import {
  type DeploymentId,
  type InvocationId,
  type InvocationTarget,
  type ReleaseSide,
  xxh3,
} from "#core/model/index";
import { type Release, releaseNameOf } from "./release.ts";

/** Each side counts its calls in this many groups. All calls of a key are in one of them. */
export const GROUP_COUNT = 64;

/** A handler that both sides of a running release have. */
export interface Split {
  readonly release: Release;
  readonly oldId: DeploymentId;
}

/** Where the draw has put an invocation, or the first of its callers. */
export interface Placement {
  readonly deploymentId: DeploymentId;
  /** The change in the history of the release whose share applies; -1 if there was no draw. */
  readonly step: number;
  readonly group: number;
}

/**
 * Every node draws the same, so nothing is stored. A key has one number for the whole release: a
 * larger share only moves keys to the new side. The share is the one of the time when the
 * invocation first ran, so that its retries stay where it began.
 */
export function placeOf(
  { release, oldId }: Split,
  id: InvocationId,
  { scope = "", key }: Pick<InvocationTarget, "scope" | "key">,
  runningAtMs: number,
): Placement {
  const step = release.history.findLastIndex(({ atMs }) => atMs <= runningAtMs);
  const drawn = key === undefined ? id : `${scope}/${key}`;
  const hash = xxh3(Buffer.from(`${releaseNameOf(release)}/${drawn}`));
  const isNew = Number(hash >> 32n) / 2 ** 32 < (release.history[step]?.percent ?? 0) / 100;
  const group = Number(hash % BigInt(GROUP_COUNT));
  return { deploymentId: isNew ? release.deploymentId : oldId, step, group };
}

/** Where a call runs that stays on the side of its caller. It counts with that caller's draw. */
export function placeOn({ release, oldId }: Split, { isNew, draw }: ReleaseSide): Placement {
  return { deploymentId: isNew ? release.deploymentId : oldId, step: -1, group: 0, ...draw };
}

/**
 * The side that a handler passes on to a plain service of this release; undefined if the handler's
 * own service is no part of it. Any other deployment than the new one is on the old side.
 */
export function sideOfCaller({ release }: Split, caller: CallingHandler): ReleaseSide | undefined {
  if (!release.services.includes(caller.target.service)) return undefined;
  const name = releaseNameOf(release);
  if (caller.side?.release === name) return caller.side;
  return { release: name, isNew: caller.deploymentId === release.deploymentId };
}
