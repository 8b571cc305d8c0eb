import { createHash } from "node:crypto";
import { ByteWriter } from "#base/byte-writer";
import { ROW_COST_BYTES } from "../reads/paced-reader.ts";

const DIGEST_BYTES = 16;
const GATHERED_BYTES = 32 * 1024;
/** A digest yields to other work after this many bytes, which take a few milliseconds. */
const STEP_BYTES = 256 * 1024;

/**
 * Buffers rows for SHA-256, since the overhead of an update exceeds the cost of hashing a typical
 * row.
 */
export class RowHash {
  readonly #hash = createHash("sha256");
  readonly #gathered = new ByteWriter(2 * GATHERED_BYTES);
  readonly #number = new Float64Array(1);
  readonly #numberBytes = new Uint8Array(this.#number.buffer);
  #stepStart = 0;
  /** The size of the rows so far, as the pace of scans counts it. */
  bytes = 0;

  add(key: Uint8Array, value: Uint8Array, ...numbers: readonly number[]): void {
    this.bytes += ROW_COST_BYTES + key.length + value.length;
    this.#addNumber(key.length);
    this.#addNumber(value.length);
    for (const number of numbers) this.#addNumber(number);
    const gathered = this.#gathered;
    gathered.writeRaw(key);
    if (gathered.length + value.length < GATHERED_BYTES) gathered.writeRaw(value);
    else {
      this.#hash.update(gathered.written).update(value);
      gathered.cutTo(0);
    }
  }

  /** Returns true once for each step of rows, after which the caller pauses. */
  endsStep(): boolean {
    if (this.bytes - this.#stepStart < STEP_BYTES) return false;
    this.#stepStart = this.bytes;
    return true;
  }

  /** Returns the digest as hex. Call it once. */
  digest(): string {
    const all = this.#hash.update(this.#gathered.written).digest("hex");
    return all.slice(0, 2 * DIGEST_BYTES);
  }

  #addNumber(number: number): void {
    this.#number[0] = number;
    this.#gathered.writeRaw(this.#numberBytes);
  }
}
