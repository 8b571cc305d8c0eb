import { editPauseDocument, type PauseRecord, readPauseDocument } from "#backup/restore/pause";
import type { Clock } from "#base/clock";
import { decodeJson } from "#base/json-bytes";
import type { Cluster } from "#cluster";
import type {
  ImportDigestsReply,
  ImportProgress,
  ImportRowKey,
  ImportStatus,
} from "#core/api-types/import";
import { ServerError } from "#core/errors/index";
import type { InvocationId } from "#core/model/index";
import { formatAllows } from "#core/records/formats";
import type { Inspector, PartitionHost, PartitionScanner } from "#runtime/partition/index";
import type { SchemaRegistry } from "#runtime/schema/index";
import { decodeImportRows, partitionKeyOfRow } from "./check-rows.ts";
import { importRowDigest, readImportedRow } from "./row-digest.ts";

const DIGESTS_INSPECTOR = "import.digests";
/**
 * Maximum number of imported rows in one log record. It must be small, because the state machine
 * applies the record again each time it has to load one of its rows from storage.
 */
const RECORD_ROWS_MAX = 128;

interface ImportParts {
  readonly cluster: Pick<Cluster, "metadata" | "format">;
  readonly host: Pick<PartitionHost, "partitionOfKey" | "requestByPartitionKey" | "inspect">;
  readonly scanner: Pick<PartitionScanner, "invocations" | "state">;
  readonly registry: Pick<SchemaRegistry, "latest">;
  readonly clock: Clock;
}

export const IMPORT_INSPECTORS: Readonly<Record<string, Inspector>> = {
  [DIGESTS_INSPECTOR]: ({ read }, names) =>
    Promise.all(
      (names as readonly ImportRowKey<InvocationId>[]).map(async (name) => {
        const row = await read((state) => readImportedRow(state, name));
        return row === undefined ? null : importRowDigest(row);
      }),
    ),
};

/** Pauses a new cluster for an import, stores its rows, and reads them back. */
export class ImportService {
  readonly #parts: ImportParts;

  constructor(parts: ImportParts) {
    this.#parts = parts;
  }

  async status(): Promise<ImportStatus> {
    const pause = await readPauseDocument(this.#parts.cluster.metadata);
    if (pause === undefined) return { obstacle: await this.#findObstacle() };
    return pause.import ? { import: pause.import } : { obstacle: "it is in use, and paused" };
  }

  /**
   * Begins an import, or records its progress.
   * @throws ServerError `IMPORT_REFUSED`
   */
  async advance(next: ImportProgress): Promise<void> {
    const { cluster, clock } = this.#parts;
    const { import: present, obstacle } = await this.status();
    if (obstacle !== undefined) throw refusal(`An import needs a new cluster, but ${obstacle}`);
    await editPauseDocument(cluster.metadata, (pause) => {
      if (pause === undefined && present === undefined && next.stage === "copying")
        return { version: 1, reason: "import", sinceMs: clock.nowMs(), import: next };
      const { standstill = next.standstill } = requireImport(pause, next);
      if (standstill !== (next.standstill ?? standstill)) {
        const text = `The source had ${standstill}, and now has ${next.standstill}`;
        throw new ServerError("IMPORT_SOURCE_CHANGED", text);
      }
      return { ...(pause as PauseRecord), import: { ...next, standstill } };
    });
  }

  /**
   * Checks that the import with this id is still copying rows.
   * @throws ServerError `IMPORT_REFUSED`
   */
  async requireCopying(id: string): Promise<void> {
    const pause = await readPauseDocument(this.#parts.cluster.metadata);
    if (requireImport(pause, { id, stage: "copying" }).stage === "complete")
      throw refusal("The import is complete");
  }

  /**
   * Stores a batch of imported rows, in their order within each partition. Resolves with their
   * number when they are durable.
   */
  async store(id: string, body: Uint8Array): Promise<number> {
    await this.requireCopying(id);
    const all = decodeImportRows(body);
    await this.#byPartition(all, async (rows, key) => {
      for (let from = 0; from < rows.length; from += RECORD_ROWS_MAX) {
        const some = rows.slice(from, from + RECORD_ROWS_MAX);
        await this.#parts.host.requestByPartitionKey(key, { kind: "import-rows", rows: some });
      }
    });
    return all.length;
  }

  async digests(
    id: string,
    all: readonly ImportRowKey<InvocationId>[],
  ): Promise<ImportDigestsReply> {
    await this.requireCopying(id);
    const { host } = this.#parts;
    const found = new Map<ImportRowKey, string | null | undefined>();
    await this.#byPartition(all, async (names, key) => {
      const partitionId = host.partitionOfKey(key);
      const answer = await host.inspect({ partitionId, name: DIGESTS_INSPECTOR, request: names });
      const digests = answer && decodeJson<ImportDigestsReply["digests"]>(answer);
      for (const [at, name] of names.entries()) found.set(name, digests?.[at]);
    });
    return { digests: all.map((name) => found.get(name) ?? null) };
  }

  /**
   * Sends rows to their partitions. Waits for all partitions even if one fails, so that a retry
   * does not overlap with this call.
   */
  async #byPartition<Row extends Parameters<typeof partitionKeyOfRow>[0]>(
    all: readonly Row[],
    send: (rows: readonly Row[], partitionKey: bigint) => Promise<void>,
  ): Promise<void> {
    const groups = Map.groupBy(all, (row) =>
      this.#parts.host.partitionOfKey(partitionKeyOfRow(row)),
    );
    const requests = [...groups.values()].map((rows) =>
      send(rows, partitionKeyOfRow(rows[0] as Row)),
    );
    await Promise.allSettled(requests);
    await Promise.all(requests);
  }

  async #findObstacle(): Promise<string | undefined> {
    const { cluster, registry, scanner } = this.#parts;
    if (!formatAllows(cluster.format, "import"))
      return 'it waits for "stet cluster finish-upgrade"';
    const { document } = await registry.latest();
    if (document.deployments.length > 0) return "it has deployments";
    for await (const rows of scanner.invocations({})) if (rows.length) return "it has invocations";
    for await (const rows of scanner.state({})) if (rows.length) return "it has state";
    return undefined;
  }
}

function requireImport(pause: PauseRecord | undefined, next: ImportProgress): ImportProgress {
  const present = pause?.import;
  if (present === undefined) throw refusal("The cluster is not paused for an import");
  if (present.id !== next.id) throw refusal("The cluster holds the data of another import");
  if (present.stage === "abandoned" && next.stage !== "abandoned")
    throw refusal("The import into this cluster was undone");
  return present;
}

function refusal(text: string): ServerError {
  return new ServerError("IMPORT_REFUSED", text);
}
