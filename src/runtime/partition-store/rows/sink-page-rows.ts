import type { ResponseSink } from "#core/model/index";
import { type StoredSinkPage, sinkPageCodec } from "#core/records/row-codec";
import type { SinkPageTable } from "#core/state-machine/index";
import { CacheBudget } from "../cache/generational-cache.ts";
import type { CurrentMetadata } from "../metadata/current-metadata.ts";
import { type RowAssertion, rowAssertion } from "../tables/row-assertion.ts";
import {
  KEYED_BY_NUMBER,
  prefixOfLayout,
  type RowLayout,
  valueFormOfCodec,
} from "../tables/row-layout.ts";
import { type RowFormat, RowTable } from "../tables/row-table.ts";
import type { TableContext } from "../tables/table-registry.ts";

export const RESPONSE_SINK_PAGE_LAYOUT: RowLayout<number, StoredSinkPage> = {
  table: "sinkPage",
  ...KEYED_BY_NUMBER,
  ...valueFormOfCodec(sinkPageCodec),
};

/**
 * The most pages of waiting callers in one generation of the cache. It is small, since each page is
 * read only once.
 */
const CACHED_MAX = 1_024;

/**
 * Overflow pages of waiting callers (sinks) that did not fit into the row of the invocation or
 * promise that they wait for.
 */
export class ResponseSinkPageRows implements SinkPageTable {
  readonly #rows: RowTable<StoredSinkPage>;
  readonly #metadata: CurrentMetadata;
  readonly #assert: RowAssertion;

  constructor({ partitionId, reader, undo, metadata, tables }: TableContext) {
    const prefix = prefixOfLayout(RESPONSE_SINK_PAGE_LAYOUT, partitionId);
    const format: RowFormat<StoredSinkPage> = {
      assert: rowAssertion(partitionId, "sinkPage"),
      budget: new CacheBudget(CACHED_MAX),
      key: (name) => RESPONSE_SINK_PAGE_LAYOUT.key(prefix, Number(name)),
      encode: RESPONSE_SINK_PAGE_LAYOUT.encode,
      decode: RESPONSE_SINK_PAGE_LAYOUT.decode,
    };
    this.#rows = tables.add(new RowTable(format, reader, undo));
    this.#metadata = metadata;
    this.#assert = rowAssertion(partitionId, "sequence");
  }

  get(page: number): readonly ResponseSink[] {
    const stored = this.#rows.get(`${page}`);
    this.#assert(stored !== undefined, "a page of sinks is there until it is answered", page);
    return (stored as StoredSinkPage).sinks;
  }

  add(page: number, sinks: readonly ResponseSink[]): void {
    // The page number is new, so no row can exist for it and no read is needed.
    this.#metadata.assertNewest(page);
    this.#rows.markAbsent(`${page}`);
    this.#rows.put(`${page}`, { sinks });
  }

  delete(page: number): void {
    this.#rows.delete(`${page}`);
  }
}
