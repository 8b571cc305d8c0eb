/**
 * The SQL index gets an invocation in the form of an ended row: the status, and behind it the
 * beginning of the journal. Builds that do not search inputs read the status alone.
 */
import { encodeShared } from "#base/wire-codec";
import {
  decodeInputPayload,
  encodeInput,
  type InvocationStatus,
  type JournalEntry,
} from "#core/model/index";
import { journalChunkCodec, journalEntryCodec, statusCodec } from "#core/records/row-codec";
import { encodeEndedRow, keepsJournal } from "#runtime/partition-store/index";
import { RowReader } from "./row-reader.ts";

/** Of each input and each result, a search looks at so many bytes. */
export const SEARCHED_BYTES_MAX = 4 * 1024;
/** A longer row may have a result or an input that is to be cut. */
export const WHOLE_ROW_BYTES_MAX = SEARCHED_BYTES_MAX;

/** @param input the journal's first entry; undefined if the SQL index has it or there is none */
export function encodeToldRow(status: InvocationStatus, input: JournalEntry | undefined) {
  const short = withShortResult(status);
  // Whatever follows the status counts as the input, even an empty journal.
  if (input === undefined) return encodeShared(statusCodec, short);
  return encodeEndedRow(short, [shortInput(input)]);
}

/** A stored status with its input behind it; the status is not decoded for that. */
export function withInput(status: Uint8Array, input: JournalEntry): Uint8Array {
  return Buffer.concat([status, encodeShared(journalChunkCodec, { entries: [shortInput(input)] })]);
}

function withShortResult(status: InvocationStatus): InvocationStatus {
  if (status.kind !== "completed" || status.result.kind !== "success") return status;
  const value = status.result.value.subarray(0, SEARCHED_BYTES_MAX);
  return { ...status, result: { kind: "success", value } };
}

function shortInput(entry: JournalEntry): JournalEntry {
  if (entry.body.length <= SEARCHED_BYTES_MAX) return entry;
  const payload = decodeInputPayload(entry.body);
  return { ...entry, body: encodeInput([], payload.subarray(0, SEARCHED_BYTES_MAX)) };
}

/** What a told row has of its payloads. */
export interface ToldPayloads {
  readonly status: InvocationStatus;
  /** Undefined if it has not succeeded. */
  readonly result: Uint8Array | undefined;
  /** Undefined if the row comes without it, or if it was not asked for. */
  readonly input: Uint8Array | undefined;
  readonly keepsInput: boolean;
}

export function readToldRow(row: Uint8Array, wantsInput = false): ToldPayloads {
  const reader = new RowReader(row);
  const status = statusCodec.read(reader);
  const result = status.kind === "completed" ? status.result : undefined;
  return {
    status,
    result: result?.kind === "success" ? searchedPart(result.value) : undefined,
    input: wantsInput ? readInput(reader) : undefined,
    keepsInput: keepsJournal(status),
  };
}

/** The input in a row; undefined if it is told without. */
export function inputIn(row: Uint8Array): Uint8Array | undefined {
  const reader = new RowReader(row);
  reader.readBytes();
  return readInput(reader);
}

/** Reads only the first entry of the journal behind a status. */
function readInput(reader: RowReader): Uint8Array | undefined {
  if (reader.hasMore) reader.enter();
  if (!reader.hasMore) return undefined;
  reader.readTag();
  return searchedPart(decodeInputPayload(journalEntryCodec.read(reader).body));
}

function searchedPart(payload: Uint8Array): Uint8Array {
  return payload.length > SEARCHED_BYTES_MAX ? payload.subarray(0, SEARCHED_BYTES_MAX) : payload;
}
