/**
 * Tells a handler the order of its journal (`#core/model/library-order`). The first attempt that
 * records anything decides it, so the way in which a call arrived does not matter.
 */
import { ByteReader } from "#base/byte-reader";
import {
  decodeInput,
  encodeHeaders,
  encodeInput,
  isNotificationType,
  type JournalEntry,
} from "#core/model/index";
import { ORDER_HEADER } from "#core/model/library-order";
import { encodeFrames, encodeSplitFrame } from "#core/service-protocol/index";
import type { ResolvedHandler, SchemaView } from "#runtime/schema/index";
import type { AttemptInput, LongJournal } from "../invoker-contract.ts";

/** The protobuf tag of a header in the Input command. Headers precede the payload. */
const HEADER_TAG = 0x0a;

/** Returns the stored order, or the declared one while the journal has no steps. */
export function chooseOrder(
  { pinnedOrder, entries, long }: AttemptInput,
  { libraryOrder }: ResolvedHandler,
  view: SchemaView,
): string | undefined {
  if (pinnedOrder !== undefined || libraryOrder === undefined) return pinnedOrder;
  const hasSteps = long
    ? long.commandCount > 1
    : entries.some(({ type }, index) => index > 0 && !isNotificationType(type));
  return hasSteps || view.allowsLibraryOrder?.() === false ? undefined : libraryOrder;
}

/** Encodes the result of `withOrderHeader` after these buffers, but copies no large input. */
export function encodeWithOrderHeader(
  entries: readonly JournalEntry[],
  order: string | undefined,
  buffers: Uint8Array[],
): Uint8Array[] {
  const [input] = entries;
  if (order === undefined || input === undefined || hasOrderHeader(input.body)) {
    return encodeFrames(withOrderHeader(entries, order), buffers);
  }
  // Protobuf merges two messages that follow each other.
  buffers.push(...encodeSplitFrame(input.type, encodeHeaders([[ORDER_HEADER, order]]), input.body));
  return encodeFrames(entries.slice(1), buffers);
}

/** Returns a journal whose input names this order, and none that its caller has sent. */
function withOrderHeader(
  entries: readonly JournalEntry[],
  order: string | undefined,
): readonly JournalEntry[] {
  const [input] = entries;
  if (input === undefined || (order === undefined && !hasOrderHeader(input.body))) return entries;
  const { headers, payload } = decodeInput(input.body);
  const kept = headers.filter(([name]) => name.toLowerCase() !== ORDER_HEADER);
  if (order !== undefined) kept.unshift([ORDER_HEADER, order]);
  return entries.with(0, { ...input, body: encodeInput(kept, payload) });
}

/** Applies `withOrderHeader` to the first piece of a long journal. */
export function longWithOrderHeader(journal: LongJournal, order: string | undefined): LongJournal {
  async function* pieces() {
    let isFirst = true;
    for await (const entries of journal.pieces()) {
      yield isFirst ? withOrderHeader(entries, order) : entries;
      isFirst &&= entries.length === 0;
    }
  }
  return { ...journal, pieces };
}

/** Every attempt runs this, so it decodes only names of the right length. */
function hasOrderHeader(body: Uint8Array): boolean {
  const reader = new ByteReader(body);
  while (reader.hasMore && reader.readTag() === HEADER_TAG) {
    // A header's length has one byte unless the header is long. Its name's tag and length follow.
    let start = reader.position;
    while ((body[start++] as number) >= 0x80);
    reader.skip(HEADER_TAG);
    if (body[start + 1] !== ORDER_HEADER.length) continue;
    const name = String.fromCharCode(...body.subarray(start + 2, start + 2 + ORDER_HEADER.length));
    if (name.toLowerCase() === ORDER_HEADER) return true;
  }
  return false;
}
