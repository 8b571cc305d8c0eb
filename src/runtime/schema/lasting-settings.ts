/**
 * Keeps an operator's expiry settings across deployments. Otherwise a new deployment could delete
 * state unexpectedly.
 */
import { formatDuration } from "#base/duration";
import { ServerError } from "#core/errors/index";
import { PERSISTENT_SETTINGS } from "#core/model/services/object-settings";
import { latestRevisionsOf, stableDeploymentsOf } from "./latest-services.ts";
import { objectSettingsOf } from "./object-settings.ts";
import type { SchemaDocument, StoredService } from "./schema-document.ts";

/** Returns the service without the named operator settings, so that its metadata applies again. */
export function withoutOperatorSettings(
  service: StoredService,
  names: readonly string[],
): StoredService {
  const options = Object.entries(service.options).filter(([name]) => !names.includes(name));
  const operatorOptions = service.operatorOptions?.filter((name) => !names.includes(name));
  const isTimeKept = names.includes("expires_after") ? undefined : service.isTimeKept;
  return { ...service, options: Object.fromEntries(options), operatorOptions, isTimeKept };
}

/**
 * Copies the object expiry settings that an operator made to each service revision that becomes the
 * latest. If an earlier revision with a shorter expiry time becomes the latest again, the current
 * time is kept, so that no state expires early.
 *
 * @throws ServerError `INVALID_ARGUMENT` if a registration lacks the `on_expiry` handler that an
 *   operator set
 */
export function carryOverExpirySettings(
  before: SchemaDocument,
  after: SchemaDocument,
): SchemaDocument {
  const earlier = latestRevisionsOf(before);
  const known = new Set(stableDeploymentsOf(before).flatMap(({ services }) => services));
  const replaced = new Map<StoredService, StoredService>();
  for (const [name, { service }] of latestRevisionsOf(after)) {
    const old = earlier.get(name)?.service;
    if (old === service || old?.type !== "virtual-object" || service.type !== old.type) continue;
    const carried = withSettingsOf(old, service);
    // An already registered revision becomes the latest again if the newer deployment is removed,
    // or replaced by one that lacks the service.
    const isBack = known.has(service);
    if (!isBack) requireHandler(carried);
    const kept = isBack ? withLongerTime(carried, old) : carried;
    if (kept !== service) replaced.set(service, kept);
  }
  if (replaced.size === 0) return after;
  const deployments = after.deployments.map((deployment) =>
    deployment.services.some((each) => replaced.has(each))
      ? { ...deployment, services: deployment.services.map((each) => replaced.get(each) ?? each) }
      : deployment,
  );
  return { ...after, deployments };
}

/**
 * Copies the expiry settings of `old` to `service`. An expiry time that Stet itself had kept to
 * protect state (`isTimeKept`) is dropped if the new revision keeps state at least as long.
 */
function withSettingsOf(old: StoredService, service: StoredService): StoredService {
  const carried = withSettings(service, old.options);
  if (old.isTimeKept !== true) return carried;
  const own = withoutOperatorSettings(carried, ["expires_after"]);
  const [ms, keptMs = 0] = [own, old].map((each) => objectSettingsOf(each).expiresAfterMs);
  return ms === undefined || ms >= keptMs ? own : { ...carried, isTimeKept: true };
}

function withSettings(service: StoredService, wanted: StoredService["options"]): StoredService {
  if (PERSISTENT_SETTINGS.every((name) => service.options[name] === wanted[name])) return service;
  const names = PERSISTENT_SETTINGS.filter((name) => wanted[name] !== undefined);
  const { options, operatorOptions = [] } = withoutOperatorSettings(service, PERSISTENT_SETTINGS);
  return {
    ...service,
    options: { ...options, ...Object.fromEntries(names.map((name) => [name, wanted[name]])) },
    operatorOptions: [...operatorOptions, ...names],
    isTimeKept: undefined,
  };
}

function withLongerTime(service: StoredService, old: StoredService): StoredService {
  const [ms, oldMs] = [service, old].map((each) => objectSettingsOf(each).expiresAfterMs);
  if (ms === undefined || oldMs === undefined || ms >= oldMs) return service;
  const wanted = { ...service.options, expires_after: formatDuration(oldMs) };
  return { ...withSettings(service, wanted), isTimeKept: true };
}

function requireHandler({ name, options, handlers }: StoredService): void {
  const wanted = options.on_expiry?.trim();
  if (!wanted || handlers.some((each) => each.name === wanted && each.type === "exclusive")) return;
  throw new ServerError(
    "INVALID_ARGUMENT",
    `An operator has set on_expiry of ${name} to ${wanted}, and the deployment has no such ` +
      `exclusive handler. Run "stet services config patch ${name} --withdraw on_expiry" first`,
  );
}
