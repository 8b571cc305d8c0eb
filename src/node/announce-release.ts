/** Reports a change of a gradual release to the audit log and to the event rules. */

import { assertPresent } from "#base/assert";
import { encodeJson } from "#base/json-bytes";
import type { ReleaseSideStats } from "#core/api-types/releases";
import { deriveInvocationId, eventTargetOf } from "#core/model/index";
import { toReleaseChangeReply } from "#runtime/releases/describe-release";
import { type Release, type ReleaseChange, releaseNameOf } from "#runtime/schema/release";
import { printAuditFields } from "#security/audit/audit-fields";
import { auditDecisionJson } from "#security/audit/entry";
import type { NodeParts } from "./feature.ts";
import type { NodeAudit } from "./features/audit.ts";
import type { NodeEventFeature } from "./features/events.ts";

/** The pseudo node id that is the source of audit entries for releases. No real node has it. */
const RELEASE_SOURCE_NODE = 2 ** 31 - 1;

/** The audit operation for each state, named after the admin route that makes the same change. */
const OPERATIONS = {
  running: "change_release",
  promoted: "promote_release",
  "rolled-back": "roll_back_release",
  superseded: undefined,
} as const;

export type ReleaseAnnouncerParts = NodeParts & { audit: NodeAudit; events: NodeEventFeature };

/**
 * Reports one change of a gradual release to the audit log and to the event rules. The names of
 * entries and events are derived from the change, so repeating the call has no effect.
 */
export async function announceReleaseChange(
  parts: ReleaseAnnouncerParts,
  release: Release,
  index: number,
) {
  const change = assertPresent(release.history[index], "the release has this change");
  // Include the time in the name, since a restored cluster may make a different change at the same
  // index of the release's history.
  const name = `${releaseNameOf(release)}/${index}@${change.atMs}`;
  // Audit only automatic changes, since an operator's request is audited already.
  if (change.by === "stet" && parts.audit.log.isOn) await record(parts, release, change, name);
  if (change.state === "promoted" || change.state === "rolled-back")
    await sendEvents(parts, release, change, name);
}

async function record(
  { audit, cluster, configuration, world }: ReleaseAnnouncerParts,
  { deploymentId }: Release,
  { state, percent, reason, figures, atMs }: ReleaseChange,
  run: string,
): Promise<void> {
  const details = printAuditFields({
    target: [deploymentId],
    percent,
    reason,
    handler: figures?.handler,
    new: figures && printSide(figures.new),
    old: figures && printSide(figures.old),
  });
  const text = auditDecisionJson(
    `${OPERATIONS[state]}`,
    details,
    atMs,
    cluster.membership.self.nodeId,
  );
  await audit.routeServices.auditStore.append({
    source: { nodeId: RELEASE_SOURCE_NODE, run, batch: 1 },
    begun: [],
    entries: [{ begunId: undefined, text }],
    keepFromMs: Math.max(0, Math.floor(world.clock.nowMs() - configuration.audit.retentionMs)),
    bytesMax: configuration.audit.bytesMax,
  });
}

function printSide(side: ReleaseSideStats): readonly string[] {
  return Object.entries(side).flatMap(([name, value]) =>
    value === null ? [] : `${name}=${value}`,
  );
}

async function sendEvents(
  { events, host }: ReleaseAnnouncerParts,
  release: Release,
  change: ReleaseChange,
  name: string,
): Promise<void> {
  const { deploymentId, address, services, oldDeploymentIds } = release;
  const { at: timestamp, state, percent, ...grounds } = toReleaseChangeReply(change);
  const isPromoted = state === "promoted";
  const eventRules = await events.readEventRules();
  for (const rule of eventRules?.rules ?? []) {
    const isMeant = rule.service === undefined || services.includes(rule.service);
    if (!isMeant || !(isPromoted ? rule.onPromoted : rule.onRolledBack)) continue;
    const destination = eventRules?.destinations.find((each) => each.name === rule.destination);
    const { retentionMs } = assertPresent(destination, "a rule has its destination");
    const target = eventTargetOf(rule.destination, deploymentId);
    const idempotencyKey = `${name}/${rule.name}`;
    const id = assertPresent(deriveInvocationId({ target, idempotencyKey }), "it has a key");
    const data = {
      rule: rule.name,
      deployment_id: deploymentId,
      address,
      services,
      old_deployment_ids: oldDeploymentIds,
      ...grounds,
    };
    const type = isPromoted ? "release.promoted" : "release.rolled_back";
    const request = {
      id,
      target,
      headers: [],
      payload: encodeJson({ type, timestamp, data }),
      idempotencyKey,
      limitKey: undefined,
      executionTimeMs: undefined,
      retention: { completionMs: retentionMs, journalMs: retentionMs },
      invokedBy: { kind: "ingress" } as const,
      traceParent: undefined,
      flow: undefined,
    };
    await host.request(id, { kind: "append-invocation", request, mode: "send", fresh: false });
  }
}
