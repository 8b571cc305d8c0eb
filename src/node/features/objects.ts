import { ServerError } from "#core/errors/index";
import type { IndexField } from "#core/model/services/object-settings";
import { formatAllows } from "#core/records/formats";
import { builtInObjectListCalls } from "#runtime/objects/handler-lists";
import {
  createObjectListInspector,
  OBJECT_LIST_INSPECTOR_NAME,
} from "#runtime/objects/list-inspector";
import { ObjectLister } from "#runtime/objects/object-lists";
import { objectSettingsOf } from "#runtime/schema/object-settings";
import type { NodeParts } from "../feature.ts";

/**
 * Serves lists of objects. The partitions index and expire objects by the rules that `events.ts`
 * passes on.
 */
export function openObjectLists(parts: NodeParts) {
  const { host, cluster, keys, world } = parts;
  const encryption = () => keys?.encryption;
  const lists = new ObjectLister({
    partitions: host,
    fieldsOf: (service) => fieldsOf(parts, service),
    requireKey: (scope) => encryption()?.requireKey(scope),
  });
  parts.deployments.lists = builtInObjectListCalls(lists);
  const inspector = createObjectListInspector({
    host,
    engine: cluster.engine,
    clock: world.clock,
    encryption,
  });
  return {
    lists,
    reportConditions: () => reportStuckExpiry(parts),
    routeServices: { objectLists: lists },
    inspectors: { [OBJECT_LIST_INSPECTOR_NAME]: inspector },
  };
}

function reportStuckExpiry({ host, conditions }: NodeParts): void {
  const findings = host.partitionIds.flatMap((partition) => {
    const stuck = host.processor(partition)?.leader?.stuckExpiry() ?? [];
    return stuck.length === 0 ? [] : { partition, detail: stuck.join("; ") };
  });
  conditions.replace("EXPIRY_STUCK", findings);
}

function fieldsOf({ registry, cluster }: NodeParts, name: string): readonly IndexField[] {
  if (!formatAllows(cluster.format, "object-catalogue")) {
    const text = 'Objects can be listed after "stet cluster finish-upgrade"';
    throw new ServerError("UPGRADE_UNFINISHED", text);
  }
  const service = registry.view().latestRevision(name)?.service;
  if (service === undefined)
    throw new ServerError("SERVICE_NOT_FOUND", `There is no service ${name}`);
  const { fields } = objectSettingsOf(service);
  if (fields.length > 0) return fields;
  throw new ServerError("INDEX_MISSING", `The service ${name} has no stet.index in its metadata`);
}
