/** Encodes query results as an Arrow IPC stream, with the same types as Restate. */
import type {
  DuckDBDateValue,
  DuckDBDecimalValue,
  DuckDBIntervalValue,
  DuckDBListValue,
  DuckDBTimestampTZValue,
  DuckDBTimeValue,
} from "@duckdb/node-api";
import {
  Binary,
  Bool,
  type Data,
  type DataType,
  DateDay,
  Decimal,
  Duration,
  Field,
  Float,
  Int,
  IntervalMonthDayNano,
  LargeBinary,
  LargeUtf8,
  List,
  makeData,
  Null,
  Precision,
  RecordBatch,
  RecordBatchStreamWriter,
  Schema,
  Struct,
  Time,
  Timestamp,
  TimeUnit,
  Utf8,
  Utf8View,
} from "apache-arrow";
import { writeUtf8 } from "#base/utf8";
import type { ArrowType, ResultColumn } from "../dialect/index.ts";
import { sqlError } from "../query-error.ts";
import { freeBuffer } from "./free-buffer.ts";
import { microsOfInterval } from "./result-json.ts";
import { blobBytesOf, isBlobValue, isNull, type ResultValue, type RowChunk } from "./row-chunk.ts";

/** Strings up to this length are stored inline in their Arrow view. */
const VIEW_LENGTH_MAX = 12;
const RELEASED_BYTES_MIN = 8 * 1024;
const VIEW_SIZE = 16;
/** The most UTF-8 bytes that one UTF-16 code unit needs. */
const UTF8_BYTES_MAX = 3;
/** The size of the end-of-stream marker. */
const END_SIZE = 8;

/**
 * Yields the schema, batches of rows, and the end marker. The caller may keep the memory of each
 * piece.
 */
export async function* encodeArrow(
  chunks: AsyncIterable<RowChunk>,
  columns: readonly ResultColumn[],
): AsyncGenerator<Uint8Array> {
  const schema = new Schema(columns.map(({ name, type }) => new Field(name, dataType(type), true)));
  const empty = streamOf(schema, []);
  const headSize = empty.length - END_SIZE;
  yield empty.slice(0, headSize);
  for await (const chunk of chunks) {
    const children = columns.map(({ type }, index) => encode(chunk[index] ?? [], type));
    const rows = make({ type: new Struct(schema.fields), length: chunk[0]?.length, children });
    // A single Arrow writer would buffer all batches. So each batch is written as a separate
    // stream, from which the schema and the end marker are stripped.
    const batch = streamOf(schema, [rows]).subarray(headSize, -END_SIZE);
    for (const { values } of children)
      if (values?.byteLength > RELEASED_BYTES_MIN) freeBuffer(values);
    yield batch;
  }
  yield empty.slice(headSize);
}

function streamOf(schema: Schema, batches: readonly Data[]): Uint8Array {
  const writer = new RecordBatchStreamWriter();
  writer.reset(undefined, schema);
  for (const rows of batches) writer.write(new RecordBatch(schema, rows as Data<Struct>));
  return writer.finish().toUint8Array(true);
}

const UNITS = {
  s: { unit: TimeUnit.SECOND, ofMicros: (micros: bigint) => micros / 1_000_000n },
  ms: { unit: TimeUnit.MILLISECOND, ofMicros: (micros: bigint) => micros / 1_000n },
  µs: { unit: TimeUnit.MICROSECOND, ofMicros: (micros: bigint) => micros },
  ns: { unit: TimeUnit.NANOSECOND, ofMicros: (micros: bigint) => micros * 1_000n },
} as const;

/** Arrow types without parameters, by name. */
const NAMED: Readonly<Record<string, () => DataType>> = {
  Null: () => new Null(),
  Boolean: () => new Bool(),
  LargeUtf8: () => new LargeUtf8(),
  Utf8View: () => new Utf8View(),
  Binary: () => new Binary(),
  LargeBinary: () => new LargeBinary(),
  Date32: () => new DateDay(),
};

function dataType(type: ArrowType): DataType {
  const { unit } = UNITS[type.unit ?? "ms"];
  switch (type.kind) {
    case "integer":
      return new Int(type.isSigned === true, (type.bits ?? 64) as 64);
    case "float":
      return new Float(type.bits === 32 ? Precision.SINGLE : Precision.DOUBLE);
    case "decimal":
      return new Decimal(type.scale ?? 0, type.precision ?? 0);
    case "time":
      return new Time(unit, 64);
    case "timestamp":
      return new Timestamp(unit, type.zone);
    case "duration":
      return new Duration(unit);
    case "interval":
      return new IntervalMonthDayNano();
    case "list":
      return new List(new Field("item", dataType(itemOf(type)), true));
    default:
      return NAMED[type.name]?.() ?? new Utf8();
  }
}

function itemOf({ item }: ArrowType): ArrowType {
  return item ?? { name: "Null", kind: "null", engine: "INTEGER" };
}

/** A loosely typed `makeData`. The library derives the required buffers from `type`. */
const make = makeData as (buffers: {
  readonly type: DataType;
  readonly [name: string]: unknown;
}) => Data;

/** Puts values of one type into the layout of Arrow. */
function encode(values: readonly ResultValue[], type: ArrowType): Data {
  const { length } = values;
  const bits = new Uint8Array(Math.ceil(length / 8));
  let nullCount = 0;
  for (let index = 0; index < length; index++) {
    if (isNull(values[index])) nullCount++;
    else bits[index >> 3] = (bits[index >> 3] as number) | (1 << (index & 7));
  }
  const nullBitmap = nullCount === 0 ? undefined : bits;
  return make({ type: dataType(type), length, nullCount, nullBitmap, ...buffersOf(values, type) });
}

function buffersOf(values: readonly ResultValue[], type: ArrowType): object {
  switch (type.kind) {
    case "null":
      return {};
    case "text":
    case "json":
    case "bytes": {
      const { ends, data } = joined(values);
      if (type.name === "Utf8View") {
        return viewsOf(values.map((_value, index) => data.subarray(ends[index], ends[index + 1])));
      }
      return { data, valueOffsets: type.name.startsWith("Large") ? widened(ends) : ends };
    }
    case "list": {
      const lists = values.map((value) => (value as DuckDBListValue | null)?.items ?? []);
      const valueOffsets = Int32Array.from(endsOf(lists));
      return { valueOffsets, child: encode(lists.flat(), itemOf(type)) };
    }
    default:
      return { data: numbersOf(values, type) };
  }
}

function bitsOf<Value>(values: readonly Value[], isSet: (value: Value) => boolean): Uint8Array {
  const bits = new Uint8Array(Math.ceil(values.length / 8));
  for (let index = 0; index < values.length; index++) {
    if (!isSet(values[index] as Value)) continue;
    bits[index >> 3] = (bits[index >> 3] as number) | (1 << (index & 7));
  }
  return bits;
}

/** Returns 0, followed by the end offset of each value. */
function endsOf(values: readonly { readonly length: number }[]): readonly number[] {
  const ends = [0];
  for (const { length } of values) ends.push((ends.at(-1) ?? 0) + length);
  return ends;
}

/** Concatenates texts or bytes. `ends` has 0, followed by the end offset of each value. */
function joined(values: readonly ResultValue[]): { ends: Int32Array; data: Uint8Array } {
  const ends = new Int32Array(values.length + 1);
  let capacity = 0;
  for (const value of values) {
    if (isBlobValue(value)) capacity += blobBytesOf(value).length;
    else if (!isNull(value)) capacity += UTF8_BYTES_MAX * String(value).length;
  }
  const data = new Uint8Array(Buffer.allocUnsafeSlow(capacity).buffer);
  for (let index = 0, start = 0, end = 0; index < values.length; index++) {
    const value = values[index];
    const before = start;
    start = end;
    if (isBlobValue(value)) {
      data.set(blobBytesOf(value), start);
      end += blobBytesOf(value).length;
    } else if (typeof value === "string" && value === values[index - 1]) {
      data.copyWithin(start, before, start);
      end += start - before;
    } else if (!isNull(value)) end = writeUtf8(String(value), data, start);
    ends[index + 1] = end;
  }
  return { ends, data: data.subarray(0, ends[values.length]) };
}

/** Widens non-negative numbers to 64 bits. */
function widened(numbers: Int32Array): BigInt64Array {
  const halves = new Int32Array(2 * numbers.length);
  for (let index = 0; index < numbers.length; index++) halves[2 * index] = numbers[index] as number;
  return new BigInt64Array(halves.buffer);
}

/** Encodes integers with 64 bits each. Null becomes 0. */
function longsOf(
  values: readonly ResultValue[],
  read: (value: never) => number | bigint,
): BigInt64Array {
  const view = new DataView(new ArrayBuffer(8 * values.length));
  for (let index = 0; index < values.length; index++) {
    const number = isNull(values[index]) ? 0 : read(values[index] as never);
    if (typeof number === "bigint") view.setBigInt64(8 * index, number, true);
    else {
      view.setUint32(8 * index, number >>> 0, true);
      view.setInt32(8 * index + 4, Math.floor(number / 2 ** 32), true);
    }
  }
  return new BigInt64Array(view.buffer);
}

/**
 * Builds Arrow string views. A short string is inline, and a long one has its prefix and its offset
 * in a data buffer.
 */
function viewsOf(values: readonly Uint8Array[]): object {
  const views = new Uint8Array(VIEW_SIZE * values.length);
  const view = new DataView(views.buffer);
  const long: Uint8Array[] = [];
  let offset = 0;
  for (const [index, bytes] of values.entries()) {
    const start = VIEW_SIZE * index;
    view.setInt32(start, bytes.length, true);
    if (bytes.length <= VIEW_LENGTH_MAX) {
      views.set(bytes, start + 4);
      continue;
    }
    views.set(bytes.subarray(0, 4), start + 4);
    view.setInt32(start + 12, offset, true);
    long.push(bytes);
    offset += bytes.length;
  }
  return { views, variadicBuffers: long.length === 0 ? [] : [Buffer.concat(long)] };
}

/** Encodes the values of a fixed-width type. */
function numbersOf(values: readonly ResultValue[], type: ArrowType): ArrayBufferView {
  const { ofMicros } = UNITS[type.unit ?? "ms"];
  const pairs = (read: (value: never) => readonly [bigint, bigint]): BigInt64Array =>
    BigInt64Array.from(
      values.flatMap((value) => (isNull(value) ? [0n, 0n] : read(value as never))),
    );
  switch (type.kind) {
    case "boolean":
      return bitsOf(values, (value) => value === true);
    case "integer":
      return integersOf(values, type);
    case "float":
      return (type.bits === 32 ? Float32Array : Float64Array).from(values.map(Number));
    case "date":
      return Int32Array.from(values, (value) => (value as DuckDBDateValue | null)?.days ?? 0);
    case "time":
    case "timestamp":
      // A plain number is a timestamp in milliseconds, from a row that was read without DuckDB.
      return longsOf(values, (value: DuckDBTimeValue | DuckDBTimestampTZValue | number) =>
        typeof value === "number" ? Math.floor(value) : ofMicros(value.micros),
      );
    case "duration":
      return longsOf(values, (value: DuckDBIntervalValue) => ofMicros(microsOfInterval(value)));
    case "decimal":
      return pairs((value: bigint | DuckDBDecimalValue) => {
        const whole = typeof value === "bigint" ? value : value.value;
        return [whole, whole >> 64n];
      });
    default:
      return pairs(({ months, days, micros }: DuckDBIntervalValue) => {
        const head = (BigInt(days) << 32n) | BigInt.asUintN(32, BigInt(months));
        return [head, micros * 1_000n];
      });
  }
}

function integersOf(values: readonly ResultValue[], type: ArrowType): ArrayBufferView {
  const { bits = 64, isSigned = true } = type;
  if (bits === 64) {
    return longsOf(values, (number: number | bigint) => {
      if (typeof number === "number") return number;
      const fitting = isSigned ? BigInt.asIntN(64, number) : BigInt.asUintN(64, number);
      if (fitting === number) return number;
      throw sqlError("QUERY_FAILED", `Arrow error: ${number} does not fit into 64 bits`);
    });
  }
  const numbers = values.map((value) => (typeof value === "number" ? value : Number(value ?? 0)));
  if (bits === 32) return new Int32Array(numbers);
  return bits === 16 ? new Int16Array(numbers) : new Int8Array(numbers);
}
