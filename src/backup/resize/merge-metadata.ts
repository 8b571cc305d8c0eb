/** Merges the counters and rules of the old partitions into those of a new partition. */

import { areSameRules } from "#core/records/row-codec";
import { PAUSED_QUEUE_PREFIX, type PartitionRule } from "#core/state-machine/index";
import {
  INITIAL_METADATA,
  type PartitionMetadata,
} from "#runtime/partition-store/metadata/partition-metadata";

/**
 * A dummy rule without effect. It makes a new partition's rules differ from the cluster's, so that
 * its first leader proposes the cluster's current rules.
 */
const OUTDATED: PartitionRule = { kind: "pause", path: PAUSED_QUEUE_PREFIX };

/**
 * Builds a new partition's metadata from that of its source partitions. The return type requires
 * every field, so that a new field needs an explicit decision here.
 */
export function mergePartitionMetadata(
  sources: readonly PartitionMetadata[],
  { appliedIndex, sequence }: Pick<PartitionMetadata, "appliedIndex" | "sequence">,
): PartitionMetadata & Record<keyof PartitionMetadata, unknown> {
  const called = sources.flatMap(({ schedulesCalledUpToMs }) => schedulesCalledUpToMs ?? []);
  const purged = sources.flatMap(({ purgedUpToMs }) => purgedUpToMs ?? []);
  const swept = sources.flatMap(({ timersSweptToMs }) => timersSweptToMs ?? []);
  return {
    formatVersion: INITIAL_METADATA.formatVersion,
    minReaderVersion: INITIAL_METADATA.minReaderVersion,
    appliedIndex,
    sequence,
    outboxSequence: 0,
    outboxTruncatedTo: 0,
    // Drop the last backup cut, which is a position in the old log. The new cluster makes its own
    // backups.
    cut: undefined,
    digestSlice: undefined,
    rules: mergeRules(sources.map(({ rules }) => rules)),
    schedulesCalledUpToMs: called.length === 0 ? undefined : Math.max(...called),
    purgedUpToMs: purged.length === 0 ? undefined : Math.max(...purged),
    // The sweep continues where the slowest source stands, and begins anew if one has not begun.
    timersSweptToMs: swept.length < sources.length ? undefined : Math.min(...swept),
  };
}

/**
 * Merges the old partitions' rule lists, which differ if a rule change had not reached all of them
 * at the time of the backup. The union applies until the new leader proposes the current list,
 * which also starts any calls that it unblocks.
 */
function mergeRules(ruleLists: readonly (readonly PartitionRule[])[]): readonly PartitionRule[] {
  const [first = []] = ruleLists;
  if (ruleLists.every((ruleList) => areSameRules(ruleList, first))) return first;
  const all = new Map([...ruleLists.flat(), OUTDATED].map((rule) => [nameOf(rule), rule]));
  const isLast = ({ kind }: PartitionRule) => Number(kind === "lineage");
  return [...all.values()].sort((left, right) => isLast(left) - isLast(right));
}

function nameOf(rule: PartitionRule): string {
  if (rule.kind === "lineage" || rule.kind === "waits") return rule.kind;
  if (rule.kind === "event") return `event ${rule.name}`;
  if (rule.kind === "objects") return `objects ${rule.service}`;
  return rule.kind === "limit" ? `limit ${rule.pattern}` : `pause ${rule.path}`;
}
