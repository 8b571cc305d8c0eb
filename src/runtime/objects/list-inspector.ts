/**
 * The query handler (an inspector) with which a partition's leader computes its part of a listing
 * of virtual objects.
 */
import type { Clock } from "#base/clock";
import { ServerError } from "#core/errors/index";
import { UNREADABLE_INDEX_VALUE } from "#core/model/services/object-settings";
import type { KeyValueEngine } from "#engine";
import type { Inspector, PartitionHost } from "#runtime/partition/index";
import { notLeaderError } from "#runtime/partition/inspection/leader-query";
import type { PartitionStore } from "#runtime/partition-store/index";
import type { Encryption } from "#security/encryption/index";
import {
  countFittingInPage,
  type PartitionListQuery,
  type PartitionListResponse,
} from "./list-query.ts";
import { ScanQueue } from "./scan-queue.ts";
import { listByScanningState } from "./scan-state.ts";
import { findObjectWithInvalidJson, searchIndex } from "./search-index.ts";

export const OBJECT_LIST_INSPECTOR_NAME = "objects.list";

const MEBIBYTE = 1024 * 1024;
const ENCRYPTED_ROWS_MAX = 100_000;
const ENCRYPTED_BYTES_MAX = 64 * 1024 * 1024;
/**
 * With encryption, a listing scans the state instead of an index. These are the bounds of that scan
 * in one partition.
 */
export const ENCRYPTED_SCAN_BOUNDS = { rowsMax: ENCRYPTED_ROWS_MAX, bytesMax: ENCRYPTED_BYTES_MAX };
/**
 * Limits on the scan of object state that answers a listing while the index is being built. If the
 * state exceeds them, the listing uses the incomplete index.
 */
const BUILDING_SCAN = { rowsMax: 5_000, bytesMax: 8 * MEBIBYTE };

export interface ObjectListInspectorOptions {
  readonly host: Pick<PartitionHost, "processor" | "flush">;
  readonly engine: Pick<KeyValueEngine, "snapshot">;
  readonly clock: Pick<Clock, "monotonicMs">;
  encryption(): Encryption | undefined;
}

export function createObjectListInspector(options: ObjectListInspectorOptions): Inspector {
  const scans = new ScanQueue(options.clock);
  return async ({ partitionId }, request) => {
    const query = request as PartitionListQuery;
    const store = options.host.processor(partitionId)?.store;
    if (store === undefined) throw notLeaderError(partitionId);
    const serviceNow = () => store.catalogue.services().get(query.service);
    const service = serviceNow();
    const isBuilt = query.sources.every((source) =>
      service?.fields.some((field) => field.source === source && field.isComplete),
    );
    const encryption = options.encryption();
    const isEncrypted = encryption?.isActive === true;
    if (isEncrypted || !isBuilt) {
      const bounds = isEncrypted ? ENCRYPTED_SCAN_BOUNDS : BUILDING_SCAN;
      const decrypt = (value: Uint8Array) => encryption?.decryptor.requireValue(value) ?? value;
      const decryptorOf = (scope?: string) => (encryption?.problemOf(scope) ? undefined : decrypt);
      await options.host.flush();
      const scanned = await scans.run(`${partitionId}/${query.space}`, () =>
        withSnapshot(options, store, (reader) =>
          listByScanningState({ partitionId, reader, bounds, decryptorOf }, query),
        ),
      );
      if (typeof scanned === "object")
        return answer(scanned, isEncrypted ? "complete" : "building");
      if (isEncrypted && scanned === "late") {
        throw new ServerError("TOO_MANY_REQUESTS", "Too many lists wait to read the same state");
      }
      if (isEncrypted) return answer({ found: [] }, "too-large");
    }
    if (service === undefined) return answer({ found: [] }, "incomplete");
    if (!store.catalogue.isIndexWritten) await options.host.flush();
    const page = await withSnapshot(options, store, async (reader) => {
      const context = { store, reader, service };
      return {
        ...(await searchIndex(context, query)),
        unreadable: await findObjectWithInvalidJson(context, query),
      };
    });
    // The result is incomplete if an indexed field was dropped, along with its index entries,
    // during the read.
    const isIntact = service.fields.every(({ number }) =>
      serviceNow()?.fields.some((field) => field.number === number),
    );
    return answer(page, isBuilt && isIntact ? "complete" : "incomplete");
  };
}

/** Builds the response, with no more objects than a page can hold. */
function answer(
  page: Omit<PartitionListResponse, "state">,
  state: PartitionListResponse["state"],
): PartitionListResponse {
  const found = page.found.slice(0, countFittingInPage(page.found));
  const frontier = found.length < page.found.length ? found.at(-1)?.position : page.frontier;
  const shown = found.map((each) => {
    return {
      ...each,
      values: each.values.map((value) => (value === UNREADABLE_INDEX_VALUE ? null : value)),
    };
  });
  return { found: shown, frontier, state, unreadable: page.unreadable };
}

async function withSnapshot<T>(
  { engine }: ObjectListInspectorOptions,
  store: PartitionStore,
  read: (snapshot: ReturnType<KeyValueEngine["snapshot"]>) => Promise<T>,
): Promise<T> {
  store.reader.requireOpen();
  const snapshot = engine.snapshot();
  try {
    return await read(snapshot);
  } finally {
    await snapshot.release();
  }
}
