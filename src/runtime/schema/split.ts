/** Which side of a running release takes an invocation. */
import {
  type DeploymentId,
  type InvocationId,
  type InvocationTarget,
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

/** Where the draw has put an invocation. */
export interface Placement {
  readonly deploymentId: DeploymentId;
  /** The change in the history of the release whose share applies; -1 if it began before all. */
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
