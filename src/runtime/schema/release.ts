/** A gradual release as the registry stores it. */
import type { ReleaseFigures, ReleaseState } from "#core/api-types/releases";
import type { DeploymentId } from "#core/model/index";

export interface ReleasePolicy {
  /** Rising shares in percent. Stet promotes after the last; without any, an operator decides. */
  readonly steps: readonly number[];
  /** A step lasts at least this long, and until this many calls have succeeded on the new side. */
  readonly stepMs: number;
  readonly callsMin: number;
  readonly rollsBack: boolean;
  /** How many times as long as on the old side calls may take. */
  readonly slowdownMax: number;
}

export const DEFAULT_POLICY: ReleasePolicy = {
  steps: [5, 25, 50],
  stepMs: 5 * 60_000,
  callsMin: 100,
  rollsBack: true,
  slowdownMax: 2,
};

export interface ReleaseChange {
  readonly atMs: number;
  /** The state and share after the change. */
  readonly state: ReleaseState;
  readonly percent: number;
  readonly by: "operator" | "stet";
  readonly reason?: string | undefined;
  readonly figures?: ReleaseFigures | undefined;
}

export interface Release {
  readonly deploymentId: DeploymentId;
  /** A release outlasts its deployment, so it repeats what lists show of that. */
  readonly address: string;
  readonly services: readonly string[];
  readonly oldDeploymentIds: readonly DeploymentId[];
  readonly policy: ReleasePolicy;
  readonly notes: readonly string[];
  /** In the order of their times. The first change is the start. */
  readonly history: readonly [ReleaseChange, ...ReleaseChange[]];
  /** How many of these changes the audit log and the event rules have been told. */
  readonly announcedCount: number;
  /**
   * The fingerprint of the cluster in which an operator last chose its share or steps. A restored
   * cluster has another one. Earlier builds do not note it.
   */
  readonly chosenIn?: string | undefined;
}

export function lastChangeOf({ history }: Release): ReleaseChange {
  return history.at(-1) ?? history[0];
}

export function isRunning(release: Release): boolean {
  return lastChangeOf(release).state === "running";
}

/** Tells a release from all others, also from earlier ones of its deployment. */
export function releaseNameOf({ deploymentId, history }: Release): string {
  return `${deploymentId}@${history[0].atMs}`;
}
