/** Converts the rows of an Arrow stream to text. */
import { DataType, Precision, type TimeUnit, tableFromIPC, type Vector } from "apache-arrow";
import { shortestFloat } from "#base/shortest-float";

/**
 * The column names and the rows of a query result, formatted as text. Null values are undefined.
 */
export interface ArrowRows {
  readonly names: readonly string[];
  readonly rows: readonly (readonly (string | undefined)[])[];
}

export function arrowToTextRows(bytes: Uint8Array): ArrowRows {
  const table = tableFromIPC(bytes);
  const columns = table.schema.fields.map(({ type }, at) => {
    const vector = table.getChildAt(at) as Vector;
    return (row: number) => printValue(vector.get(row), type);
  });
  const rows = Array.from({ length: table.numRows }, (_, row) => columns.map((read) => read(row)));
  return { names: table.schema.fields.map((field) => field.name), rows };
}

function printValue(value: unknown, type: DataType): string | undefined {
  if (value === null || value === undefined) return undefined;
  if (DataType.isTimestamp(type)) return new Date(Number(value)).toISOString();
  if (DataType.isDate(type)) return new Date(Number(value)).toISOString().slice(0, 10);
  if (DataType.isTime(type))
    return new Date(millisecondsOf(value, type)).toISOString().slice(11, -1);
  if (DataType.isDuration(type)) return `${millisecondsOf(value, type) / 1_000}s`;
  if (DataType.isDecimal(type)) return printDecimal(value as Uint32Array, type.scale);
  if (DataType.isFloat(type) && type.precision === Precision.SINGLE) {
    return String(shortestFloat(value as number));
  }
  if (value instanceof Uint8Array) return Buffer.from(value).toString("hex");
  if (DataType.isList(type)) {
    const items = [...(value as Vector)].map((item) => printValue(item, type.valueType));
    return `[${items.join(", ")}]`;
  }
  return String(value);
}

/**
 * Converts an Arrow time to milliseconds. Unit 0 is seconds, and each higher unit is 1,000 times
 * finer.
 */
function millisecondsOf(value: unknown, { unit }: { readonly unit: TimeUnit }): number {
  return Number(value) / 1_000 ** (unit - 1);
}

/**
 * Formats an Arrow decimal.
 * @param words the 32-bit words of an integer, least significant first; its last `scale` decimal
 *   digits are the fraction
 */
function printDecimal(words: Uint32Array, scale: number): string {
  const bits = [...words].reduceRight((sum, word) => (sum << 32n) | BigInt(word), 0n);
  const whole = BigInt.asIntN(32 * words.length, bits);
  if (scale === 0) return String(whole);
  const digits = String(whole)
    .replace("-", "")
    .padStart(scale + 1, "0");
  return `${whole < 0n ? "-" : ""}${digits.slice(0, -scale)}.${digits.slice(-scale)}`;
}
