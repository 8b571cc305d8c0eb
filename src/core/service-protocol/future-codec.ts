import type { ByteReader } from "#base/byte-reader";
import type { Combinator, Future } from "#core/model/index";

/** Stands for a tree that is nested deeper than the limit, and was not read any further. */
export const FUTURE_TOO_DEEP = "too-deep";

const COMBINATORS: readonly Combinator[] = [
  "unknown",
  "first-completed",
  "all-completed",
  "first-succeeded-or-all-failed",
  "all-succeeded-or-first-failed",
];

/**
 * Shared empty lists, which save memory since most nodes use few of their lists. Never modify them.
 */
const NO_NUMBERS: number[] = [];
const NO_TEXTS: string[] = [];
const NO_FUTURES: Future[] = [];

interface FutureParts {
  combinator: Combinator;
  completions: number[];
  signals: number[];
  namedSignals: string[];
  nested: Future[];
}

/** Returns an empty future for a decoder to fill. */
export function emptyFuture(): FutureParts {
  return {
    combinator: "unknown",
    completions: NO_NUMBERS,
    signals: NO_NUMBERS,
    namedSignals: NO_TEXTS,
    nested: NO_FUTURES,
  };
}

/**
 * Reads a nested Future message.
 *
 * @param depthMax levels that may follow, this one included; bounds the recursion
 * @returns `FUTURE_TOO_DEEP` as soon as the limit is passed
 */
export function readFuture(reader: ByteReader, depthMax: number): Future | typeof FUTURE_TOO_DEEP {
  if (depthMax === 0) return FUTURE_TOO_DEEP;
  reader.countObject();
  const outerEnd = reader.enter();
  const future = emptyFuture();
  while (reader.hasMore) {
    const tag = reader.readTag();
    if (tag === 0x22) {
      const child = readFuture(reader, depthMax - 1);
      if (child === FUTURE_TOO_DEEP) return FUTURE_TOO_DEEP;
      if (future.nested === NO_FUTURES) future.nested = [];
      future.nested.push(child);
    } else if (tag === 0x28) {
      // Treat a combinator from a later protocol version as `unknown`. That is safe, since
      // `unknown` resumes the handler no later than any other combinator would.
      future.combinator = COMBINATORS[reader.readUint32()] ?? "unknown";
    } else if (!readFutureLeaf(reader, tag, future)) reader.skip(tag);
  }
  reader.leave(outerEnd);
  return future;
}

/**
 * Reads a field of a future that lists completion ids, signal indexes or signal names into
 * `future`. Returns false if the tag is another field.
 */
export function readFutureLeaf(reader: ByteReader, tag: number, future: FutureParts): boolean {
  if (tag === 0x08 || tag === 0x0a) {
    if (future.completions === NO_NUMBERS) future.completions = [];
    readNumbers(reader, tag, future.completions);
  } else if (tag === 0x10 || tag === 0x12) {
    if (future.signals === NO_NUMBERS) future.signals = [];
    readNumbers(reader, tag, future.signals);
  } else if (tag === 0x1a) {
    if (future.namedSignals === NO_TEXTS) future.namedSignals = [];
    reader.countItem();
    future.namedSignals.push(reader.readString());
  } else return false;
  return true;
}

/** Reads one number, or several that are packed into one field. */
function readNumbers(reader: ByteReader, tag: number, target: number[]): void {
  if ((tag & 7) === 0) {
    reader.countItem();
    target.push(reader.readUint32());
    return;
  }
  const outerEnd = reader.enter();
  while (reader.hasMore) {
    reader.countItem();
    target.push(reader.readUint32());
  }
  reader.leave(outerEnd);
}

/** True if nothing can ever resolve the tree: it has no leaf. */
export function isEmptyFuture(future: Future): boolean {
  return (
    future.completions.length === 0 &&
    future.signals.length === 0 &&
    future.namedSignals.length === 0 &&
    future.nested.every(isEmptyFuture)
  );
}
