import type {
  DuckDBBlobValue,
  DuckDBDateValue,
  DuckDBIntervalValue,
  DuckDBListValue,
  DuckDBTimestampTZValue,
  DuckDBTimeValue,
} from "@duckdb/node-api";
import { shortestFloat } from "#base/shortest-float";
import type { ArrowType, ResultColumn } from "../dialect/index.ts";
import { type JsonLiteral, JsonWriter, toJsonLiteral } from "./json-writer.ts";
import { blobBytesOf, isNull, type ResultValue, type RowChunk } from "./row-chunk.ts";

const MICROS_PER_SECOND = 1_000_000n;
const MICROS_PER_MINUTE = 60n * MICROS_PER_SECOND;
const MICROS_PER_HOUR = 60n * MICROS_PER_MINUTE;
const MICROS_PER_DAY = 24n * MICROS_PER_HOUR;
const DAYS_PER_MONTH = 30n;

/**
 * Bytes that are collected before they are sent. Pieces start small and double up to the maximum.
 */
const FIRST_PIECE_BYTES = 64 * 1024;
const PIECE_BYTES_MAX = 512 * 1024;
/** Most responses fit into a buffer of this size. */
const FIRST_BUFFER_BYTES = 4 * 1024;

/**
 * Encodes the whole response, `{"rows":[…]}`, in pieces, and omits nulls. The caller owns each
 * piece.
 */
export async function* encodeJson(
  chunks: AsyncIterable<RowChunk>,
  columns: readonly ResultColumn[],
): AsyncGenerator<Uint8Array> {
  let writer = new JsonWriter(FIRST_BUFFER_BYTES).ascii('{"rows":[');
  let pieceBytes = FIRST_PIECE_BYTES;
  let start = "{";
  const fields = columns.map((column) => new Field(column));
  for await (const chunk of chunks) {
    const present = fields.filter((field, index) => field.begin(chunk[index] ?? []));
    for (let row = 0, count = chunk[0]?.length ?? 0; row < count; row++) {
      writeRow(writer.ascii(start), present, row);
      start = ",{";
      if (writer.length < pieceBytes) continue;
      yield writer.take();
      pieceBytes = Math.min(2 * pieceBytes, PIECE_BYTES_MAX);
      writer = new JsonWriter(pieceBytes + FIRST_PIECE_BYTES);
    }
  }
  yield writer.ascii("]}").take();
}

function writeRow(writer: JsonWriter, fields: readonly Field[], row: number): void {
  let isFirst = true;
  for (const field of fields) {
    const value = field.values[row];
    if (isNull(value)) continue;
    field.write(isFirst ? writer : writer.ascii(","), value);
    isFirst = false;
  }
  writer.ascii("}");
}

/**
 * Writes one column's `"name":value` pair for each row. If a value repeats the previous value, its
 * encoded bytes are copied.
 */
class Field {
  readonly #key: JsonLiteral;
  readonly #write: ValueWriter;
  values: readonly ResultValue[] = [];
  #last: ResultValue;
  /**
   * The writer that holds the last encoded `"name":value` pair, between the offsets `#from` and
   * `#to`.
   */
  #writer: JsonWriter | undefined;
  #from = 0;
  #to = 0;

  constructor({ name, type }: ResultColumn) {
    this.#key = toJsonLiteral(`${JSON.stringify(name)}:`);
    this.#write = writerOf(type);
  }

  /** Sets the values of the next rows. Returns false if all are null. */
  begin(values: readonly ResultValue[]): boolean {
    this.values = values;
    return !values.every(isNull);
  }

  write(writer: JsonWriter, value: ResultValue): void {
    // Reuse the bytes of a repeated value, except for zero: 0 and -0 compare equal but print
    // differently.
    if (value === this.#last && value !== 0 && writer === this.#writer) {
      writer.repeat(this.#from, this.#to);
      return;
    }
    this.#from = writer.length;
    this.#write(writer.literal(this.#key), value as never);
    this.#to = writer.length;
    this.#last = value;
    this.#writer = writer;
  }
}

/** Writes a non-null value. The column's type determines the value's representation. */
type ValueWriter = (writer: JsonWriter, value: never) => void;

function writerOf(type: ArrowType): ValueWriter {
  switch (type.kind) {
    case "text":
    case "json":
      return (writer, text: string | Uint8Array) =>
        text instanceof Uint8Array ? writer.utf8(text) : writer.value(text);
    case "bytes":
      return (writer, value: DuckDBBlobValue | Uint8Array) => writer.hex(blobBytesOf(value));
    case "list": {
      const write = writerOf(type.item ?? { ...type, kind: "null" });
      return (writer, { items }: DuckDBListValue) => {
        writer.ascii("[");
        for (const item of items) {
          if (item === null) writer.ascii("null");
          else write(writer, item as never);
          writer.ascii(",");
        }
        writer.close("]");
      };
    }
    case "integer":
      return (writer, value: number | bigint) =>
        typeof value === "number" ? writer.number(value) : writer.ascii(String(value));
    default: {
      const print = printerOf(type);
      return (writer, value) => writer.ascii(print(value));
    }
  }
}

/** Returns the formatter for a type whose values print as ASCII. */
function printerOf(type: ArrowType): (value: never) => string {
  switch (type.kind) {
    case "float":
      return type.bits === 32 ? (value: number) => encodeFloat(shortestFloat(value)) : encodeFloat;
    case "timestamp": {
      const end = type.zone === undefined ? "" : "Z";
      return (value: DuckDBTimestampTZValue | number) => {
        const text =
          typeof value === "number" ? formatMillis(value) : formatTimestamp(value.micros);
        return `"${text}${end}"`;
      };
    }
    case "date":
      return (value: DuckDBDateValue) => `"${value}"`;
    case "time":
      return ({ micros }: DuckDBTimeValue) => `"${formatTimestamp(micros).split("T")[1]}"`;
    case "duration":
      return (value: DuckDBIntervalValue) => `"${formatDuration(microsOfInterval(value))}"`;
    case "interval":
      return (value: DuckDBIntervalValue) => `"${formatInterval(value)}"`;
    default:
      return String;
  }
}

/**
 * Formats a float, always with a decimal point so that parsers see a float. Magnitudes from 10^10
 * up, or below 10^-5, get an exponent.
 */
function encodeFloat(value: number): string {
  if (!Number.isFinite(value)) return "null";
  if (Object.is(value, -0)) return "-0.0";
  const size = Math.abs(value);
  if (size === 0 || (size >= 1e-5 && size < 1e10)) return withPoint(String(value));
  const [digits = "", exponent = ""] = value.toExponential().split("e");
  return `${withPoint(digits)}e${exponent.replace("+", "")}`;
}

function withPoint(digits: string): string {
  return digits.includes(".") ? digits : `${digits}.0`;
}

/** Prints microseconds since the Unix epoch: whole seconds without a fraction. */
function formatTimestamp(micros: bigint): string {
  const fraction = ((micros % MICROS_PER_SECOND) + MICROS_PER_SECOND) % MICROS_PER_SECOND;
  return formatSeconds(Number((micros - fraction) / MICROS_PER_SECOND), Number(fraction));
}

function formatMillis(timeMs: number): string {
  const seconds = Math.floor(timeMs / 1_000);
  return formatSeconds(seconds, (Math.floor(timeMs) - seconds * 1_000) * 1_000);
}

/**
 * Caches the formatted date, hour and minute of the last timestamp, since formatting with `Date`
 * takes a microsecond.
 */
const printed = { minute: Number.NaN, text: "" };

function formatSeconds(seconds: number, micros: number): string {
  const minute = Math.floor(seconds / 60);
  if (minute !== printed.minute) {
    printed.text = new Date(minute * 60_000).toISOString().slice(0, -"00.000Z".length);
    printed.minute = minute;
  }
  const text = printed.text + String(seconds - minute * 60).padStart(2, "0");
  if (micros === 0) return text;
  const isWhole = micros % 1_000 === 0;
  return `${text}.${String(isWhole ? micros / 1_000 : micros).padStart(isWhole ? 3 : 6, "0")}`;
}

/** Prints a duration as ISO 8601 in seconds: `PT86400S`, `PT0.016S`, `P0D`. */
function formatDuration(total: bigint): string {
  if (total === 0n) return "P0D";
  const size = total < 0n ? -total : total;
  const fraction = String(size % MICROS_PER_SECOND)
    .padStart(6, "0")
    .replace(/0+$/, "");
  const seconds = `${size / MICROS_PER_SECOND}${fraction === "" ? "" : `.${fraction}`}`;
  return `${total < 0n ? "-" : ""}PT${seconds}S`;
}

/** Prints months, days and time as they were written: `1 mons 2 days 3.500000000 secs`. */
function formatInterval({ months, days, micros }: DuckDBIntervalValue): string {
  const parts = [months === 0 ? "" : `${months} mons`, days === 0 ? "" : `${days} days`];
  const [hours, minutes] = [micros / MICROS_PER_HOUR, (micros / MICROS_PER_MINUTE) % 60n];
  if (hours !== 0n) parts.push(`${hours} hours`);
  if (minutes !== 0n) parts.push(`${minutes} mins`);
  const rest = micros % MICROS_PER_MINUTE;
  if (rest !== 0n) {
    const size = rest < 0n ? -rest : rest;
    const fraction = String(size % MICROS_PER_SECOND).padStart(6, "0");
    parts.push(`${rest < 0n ? "-" : ""}${size / MICROS_PER_SECOND}.${fraction}000 secs`);
  }
  return parts.filter((part) => part !== "").join(" ") || "0 secs";
}

/** Length of an interval, with months of 30 days. */
export function microsOfInterval({ months, days, micros }: DuckDBIntervalValue): bigint {
  return (BigInt(months) * DAYS_PER_MONTH + BigInt(days)) * MICROS_PER_DAY + micros;
}
