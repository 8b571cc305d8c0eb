/** What starting, changing and ending a gradual release do to the registry. */
import { ServerError } from "#core/errors/index";
import type { DeploymentId } from "#core/model/index";
import { carrySettings } from "./lasting-settings.ts";
import { newestOf, releasedOf } from "./latest-services.ts";
import {
  DEFAULT_POLICY,
  isRunning,
  lastChangeOf,
  type Release,
  type ReleaseChange,
  type ReleasePolicy,
  releaseNameOf,
} from "./release.ts";
import { checkSides } from "./release-check.ts";
import { type SchemaDocument, type StoredDeployment, withDeployment } from "./schema-document.ts";

const RUNNING_MAX = 64;
/** Older ones are forgotten. Their deployments stay as they are. */
const ENDED_MAX = 32;
/** Of the changes of its share. A release can always end. */
const CHANGES_MAX = 100;

/** What an operator asks for. A share means that Stet takes no steps of its own. */
export interface ReleaseWish extends Partial<ReleasePolicy> {
  readonly percent?: number;
}

interface Choice {
  readonly wish: ReleaseWish;
  /** Of the cluster in which the operator asks. */
  readonly fingerprint?: string | undefined;
}

/** A change whose time and state follow from what it is. */
export type Decision = Pick<ReleaseChange, "by" | "reason" | "figures"> &
  ({ readonly to: "promoted" | "rolled-back" | "superseded" } | { readonly to: number });

/** The last release of a deployment. */
function findRelease({ releases }: SchemaDocument, id: string): Release | undefined {
  return releases?.findLast(({ deploymentId }) => deploymentId === id);
}

/** The release with which a deployment was last registered; undefined if it had none then. */
export function currentReleaseOf(
  document: SchemaDocument,
  { id, createdAtMs }: StoredDeployment,
): Release | undefined {
  const release = findRelease(document, id);
  return release && release.history[0].atMs >= Math.floor(createdAtMs) ? release : undefined;
}

/** @throws ServerError `RELEASE_NOT_FOUND` */
export function requireRelease(document: SchemaDocument, id: string): Release {
  const release = findRelease(document, id);
  if (release !== undefined) return release;
  throw new ServerError("RELEASE_NOT_FOUND", `No release of the deployment '${id}' is known`);
}

/**
 * Adds a deployment that takes a share of calls. With no service to share, it is promoted at once.
 *
 * @throws ServerError `RELEASE_RUNNING`, `RELEASE_INCOMPATIBLE`, `REGISTRY_FULL`, or as a promotion
 */
export function startRelease(
  document: SchemaDocument,
  deployment: StoredDeployment,
  { wish, fingerprint, isBreakingAllowed }: Choice & { readonly isBreakingAllowed: boolean },
): SchemaDocument {
  const { id, uri, services, createdAtMs: nowMs } = deployment;
  requireRoom(document, deployment);
  const latest = newestOf(releasedOf(document));
  const oldIds = new Set(services.flatMap(({ name }) => latest.get(name)?.deployment.id ?? []));
  const policy = policyOf(DEFAULT_POLICY, wish);
  const percent = wish.percent ?? policy.steps[0] ?? 0;
  const earlier = findRelease(document, id);
  const atMs = Math.max(Math.floor(nowMs), (earlier?.history[0].atMs ?? 0) + 1);
  const release: Release = {
    deploymentId: id,
    address: uri.split("?", 1)[0] ?? uri,
    services: services.map(({ name }) => name),
    oldDeploymentIds: [...oldIds],
    policy,
    notes: oldIds.size === 0 ? [] : checkSides(services, latest, isBreakingAllowed),
    history: [{ atMs, state: "running", percent, by: "operator" }],
    announcedCount: 1,
    chosenIn: fingerprint,
  };
  const started = {
    ...withDeployment(document, { ...deployment, isHeld: true }),
    releases: [...(document.releases ?? []), release],
  };
  // Also when it is not used: what would stand in the way of the promotion is refused now.
  const reason = "No other deployment has its services";
  const promoted = decide(started, release, { to: "promoted", by: "stet", reason }, nowMs);
  return oldIds.size === 0 ? promoted : started;
}

function requireRoom(document: SchemaDocument, deployment: StoredDeployment): void {
  const [other] = runningBeside(document, deployment);
  if (other !== undefined) throw stillRunning(other);
  if ((document.releases ?? []).filter(isRunning).length >= RUNNING_MAX)
    throw new ServerError("REGISTRY_FULL", `A cluster can have ${RUNNING_MAX} running releases`);
  if (!releasedOf(document).some(({ id }) => id === deployment.id)) return;
  throw new ServerError(
    "RELEASE_INCOMPATIBLE",
    `The deployment '${deployment.id}' at this address has taken calls without a share. ` +
      "A release needs an address of its own, so that the old code stays where it is",
  );
}

/** The running releases of a deployment, and of any of its services. */
function runningBeside(
  { releases = [] }: SchemaDocument,
  { id, services }: StoredDeployment,
): readonly Release[] {
  const names = new Set(services.map(({ name }) => name));
  return releases
    .filter(isRunning)
    .filter((each) => each.deploymentId === id || each.services.some((name) => names.has(name)));
}

function stillRunning({ deploymentId }: Release): ServerError {
  const text = `The release of '${deploymentId}' is running. Promote it or roll it back first`;
  return new ServerError("RELEASE_RUNNING", text);
}

function policyOf(present: ReleasePolicy, { percent, ...wish }: ReleaseWish): ReleasePolicy {
  return { ...present, ...wish, ...(percent !== undefined && { steps: [] }) };
}

/** Ends the releases that a deployment without a share takes the place of. */
export function supersede(document: SchemaDocument, by: StoredDeployment): SchemaDocument {
  const reason = `${by.id} was registered without a share`;
  const decision = { to: "superseded", by: "operator", reason } as const;
  return runningBeside(document, by).reduce(
    (changed, release) => decide(changed, release, decision, by.createdAtMs),
    document,
  );
}

/**
 * For a change that removes a deployment, or replaces its services.
 *
 * @throws ServerError `RELEASE_RUNNING` if it is a side of a running release, or may become one
 */
export function requireNoSide(document: SchemaDocument, deployment: StoredDeployment): void {
  const releases = runningBeside(document, deployment);
  if (releases.length === 0) return;
  const latest = newestOf(releasedOf(document));
  const release = releases.find(
    ({ deploymentId, services }) =>
      deploymentId === deployment.id ||
      services.some((name) => latest.get(name)?.deployment.id === deployment.id),
  );
  if (release !== undefined) throw stillRunning(release);
}

/**
 * Gives a running release another share, other steps or other limits.
 *
 * @throws ServerError `RELEASE_NOT_FOUND`, `RELEASE_ENDED`, `REGISTRY_FULL`
 */
export function adjustRelease(
  document: SchemaDocument,
  { id, wish, fingerprint }: Choice & { readonly id: DeploymentId },
  nowMs: number,
): SchemaDocument {
  const present = requireRelease(document, id);
  requireRunning(present);
  const to = wish.percent ?? wish.steps?.[0];
  // Another limit alone is no decision that a restored release is to go on.
  const chosenIn = to === undefined ? present.chosenIn : fingerprint;
  const release = { ...present, policy: policyOf(present.policy, wish), chosenIn };
  const changed = withRelease(document, release);
  // The same share keeps its figures, and its step goes on.
  if (to === undefined || to === lastChangeOf(release).percent) return changed;
  return decide(changed, release, { to, by: "operator" }, nowMs);
}

/**
 * Changes the share of a running release, or ends it. Repeating its end changes nothing.
 *
 * @throws ServerError `RELEASE_ENDED`, `REGISTRY_FULL`, or as `carrySettings`
 */
export function decide(
  document: SchemaDocument,
  release: Release,
  { to, ...grounds }: Decision,
  nowMs: number,
): SchemaDocument {
  const last = lastChangeOf(release);
  if (last.state === to) return document;
  requireRunning(release);
  const isShare = typeof to === "number";
  if (isShare && release.history.length >= CHANGES_MAX) {
    const text = `A release can have ${CHANGES_MAX} shares. Promote it or roll it back`;
    throw new ServerError("REGISTRY_FULL", text);
  }
  const change: ReleaseChange = {
    atMs: Math.max(Math.floor(nowMs), last.atMs),
    state: isShare ? "running" : to,
    percent: isShare ? to : to === "promoted" ? 100 : 0,
    ...grounds,
  };
  const changed = withRelease(document, { ...release, history: [...release.history, change] });
  const deployment = document.deployments.find(({ id }) => id === release.deploymentId);
  if (to !== "promoted" || deployment === undefined) return changed;
  return carrySettings(document, withDeployment(changed, { ...deployment, isHeld: undefined }));
}

function requireRunning(release: Release): void {
  if (isRunning(release)) return;
  const { state } = lastChangeOf(release);
  const way =
    state === "promoted"
      ? "To go back, register the old address again with force"
      : "To try again, register its address with force";
  const text = `The release of '${release.deploymentId}' was ${state.replace("-", " ")}. ${way}`;
  throw new ServerError("RELEASE_ENDED", text);
}

/** Replaces a release by a later state of itself, and forgets old ones. */
export function withRelease(document: SchemaDocument, release: Release): SchemaDocument {
  const name = releaseNameOf(release);
  const all = (document.releases ?? []).map((each) =>
    releaseNameOf(each) === name ? release : each,
  );
  const forgotten = all
    .filter((each) => !isRunning(each) && each.announcedCount === each.history.length)
    .toSorted((left, right) => lastChangeOf(right).atMs - lastChangeOf(left).atMs)
    .slice(ENDED_MAX);
  return { ...document, releases: all.filter((each) => !forgotten.includes(each)) };
}
