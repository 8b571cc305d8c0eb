import type { ConditionFinding } from "#base/conditions";
import { formatSize } from "#base/format-size";
import { describeJournalSize } from "#core/journal/journal-size";
import type { LongJournal } from "#runtime/partition-store/index";
import type { NodeParts } from "../feature.ts";

/** The most handlers for which a node reports a long journal. */
const HANDLERS_MAX = 10;

/** Reports the notice `JOURNAL_LONG` for the partitions that this node leads. */
export function openLongJournalNotices({
  host,
  conditions,
}: Pick<NodeParts, "host" | "conditions">) {
  return {
    reportConditions(): void {
      const journals = host.partitionIds.flatMap(
        (id) => host.view(id).store?.invocations.longJournals.list() ?? [],
      );
      conditions.replace("JOURNAL_LONG", findingsOf(journals));
    },
  };
}

/**
 * Returns one finding for each handler. It names the handler's oldest long journal, so that it does
 * not change while others overtake that one. The text has no key, scope or id, since `/health`
 * shows it to clients without a token.
 */
function findingsOf(journals: readonly LongJournal[]): readonly ConditionFinding[] {
  const byHandler = Map.groupBy(
    journals.toSorted((left, right) => left.createdAtMs - right.createdAtMs),
    ({ target }) => `${target.service}/${target.handler}`,
  );
  return [...byHandler].slice(0, HANDLERS_MAX).map(([handler, all]) => {
    const { id, length, bytes, replayedBytes, bytesMax } = all[0] as LongJournal;
    const parts = [
      `${handler} has ${describeJournalSize(length, bytes)}`,
      replayedBytes > 0 && `its replays have sent ${formatSize(replayedBytes)}`,
      bytesMax !== undefined && `AWS Lambda takes ${formatSize(bytesMax)} after compression`,
      all.length > 1 && `the handler has ${all.length - 1} more`,
    ];
    return { invocation: id, detail: parts.filter(Boolean).join("; ") };
  });
}
