/**
 * The row format in which the SQL index receives invocations. It is the stored format of an ended
 * invocation: the status, followed by the start of the journal. Versions that do not search inputs
 * read only the status.
 */
import { encodeToSharedChunk } from "#base/wire-codec";
import {
  decodeInputPayload,
  encodeInput,
  type InvocationStatus,
  type JournalEntry,
} from "#core/model/index";
import { journalChunkCodec, journalEntryCodec, statusCodec } from "#core/records/row-codec";
import { encodeStatusWithJournal, isJournalRetained } from "#runtime/partition-store/index";
import { InterningRowReader } from "./row-reader.ts";

/** The SQL index's text search covers only this many bytes of each input and each result. */
export const SEARCHED_PAYLOAD_BYTES_MAX = 4 * 1024;
/**
 * A stored row of up to this size goes to the SQL index unchanged. A longer row is encoded anew,
 * since its result or input may have to be truncated.
 */
export const WHOLE_ROW_BYTES_MAX = SEARCHED_PAYLOAD_BYTES_MAX;

/**
 * Encodes an invocation for the SQL index, with its input and result truncated.
 *
 * @param input the journal's first entry; undefined if the SQL index has it or there is none
 */
export function encodeIndexRow(status: InvocationStatus, input: JournalEntry | undefined) {
  const short = withShortResult(status);
  // Encode only the status. Any bytes after it would be read as the input, even those of an empty
  // journal.
  if (input === undefined) return encodeToSharedChunk(statusCodec, short);
  return encodeStatusWithJournal(short, [shortInput(input)]);
}

/** Appends the input to a stored status, without decoding the status. */
export function appendInputToStatus(status: Uint8Array, input: JournalEntry): Uint8Array {
  return Buffer.concat([
    status,
    encodeToSharedChunk(journalChunkCodec, { entries: [shortInput(input)] }),
  ]);
}

function withShortResult(status: InvocationStatus): InvocationStatus {
  if (status.kind !== "completed" || status.result.kind !== "success") return status;
  const value = status.result.value.subarray(0, SEARCHED_PAYLOAD_BYTES_MAX);
  return { ...status, result: { kind: "success", value } };
}

function shortInput(entry: JournalEntry): JournalEntry {
  if (entry.body.length <= SEARCHED_PAYLOAD_BYTES_MAX) return entry;
  const payload = decodeInputPayload(entry.body);
  return { ...entry, body: encodeInput([], payload.subarray(0, SEARCHED_PAYLOAD_BYTES_MAX)) };
}

/** The status and the searchable payloads of a row for the SQL index. */
export interface IndexRowPayloads {
  readonly status: InvocationStatus;
  /** Undefined unless the invocation has succeeded. */
  readonly result: Uint8Array | undefined;
  /** Undefined if the row has no input, or if the input was not requested. */
  readonly input: Uint8Array | undefined;
  readonly keepsInput: boolean;
}

export function readIndexRow(row: Uint8Array, wantsInput = false): IndexRowPayloads {
  const reader = new InterningRowReader(row);
  const status = statusCodec.read(reader);
  const result = status.kind === "completed" ? status.result : undefined;
  return {
    status,
    result: result?.kind === "success" ? searchedPart(result.value) : undefined,
    input: wantsInput ? readInput(reader) : undefined,
    keepsInput: isJournalRetained(status),
  };
}

/** Returns the input in a row, or undefined if the row has none. */
export function readIndexRowInput(row: Uint8Array): Uint8Array | undefined {
  const reader = new InterningRowReader(row);
  reader.readBytes();
  return readInput(reader);
}

/** Reads only the first entry of the journal that follows a status. */
function readInput(reader: InterningRowReader): Uint8Array | undefined {
  if (reader.hasMore) reader.enter();
  if (!reader.hasMore) return undefined;
  reader.readTag();
  return searchedPart(decodeInputPayload(journalEntryCodec.read(reader).body));
}

function searchedPart(payload: Uint8Array): Uint8Array {
  return payload.length > SEARCHED_PAYLOAD_BYTES_MAX
    ? payload.subarray(0, SEARCHED_PAYLOAD_BYTES_MAX)
    : payload;
}
