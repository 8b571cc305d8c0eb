import type { ConditionFinding } from "#base/conditions";
import { formatSize } from "#base/format-size";
import { describeJournalSize } from "#core/journal/journal-size";
import { LAMBDA_PAYLOAD_BYTES_MAX, type StartedReplay } from "#runtime/invoker/index";
import type { PartitionHost } from "#runtime/partition/index";
import type { LongJournal } from "#runtime/partition-store/index";
import type { NodeParts } from "../feature.ts";

/** The most handlers for which a node reports a long journal. */
const HANDLERS_MAX = 10;
/** The largest journal that fits into a request to Lambda, which encodes it in base64. */
const LAMBDA_JOURNAL_BYTES_MAX = (LAMBDA_PAYLOAD_BYTES_MAX / 4) * 3;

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
 * Records the size of a journal replay in the invocation's partition, for the notice
 * `JOURNAL_LONG`.
 */
export function noteJournalReplay(host: PartitionHost, replay: StartedReplay): void {
  const { invocationId: id, bytes, isLambda } = replay;
  const { store } = host.view(host.partitionOf(id));
  const bytesMax = isLambda ? LAMBDA_JOURNAL_BYTES_MAX : undefined;
  const note = async () =>
    store?.readStored(({ invocations }) => {
      const status = invocations.get(id);
      if (status) store.invocations.longJournals.noteReplay(id, status, { bytes, bytesMax });
    });
  // The read fails only if the replica has closed, and then there is nothing to report.
  note().catch(() => undefined);
}

/**
 * Returns one finding for each handler with long journals. It describes the oldest journal rather
 * than the longest, so that it stays stable. The text has no key, scope or id, since `/health`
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
