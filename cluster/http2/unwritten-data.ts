import { CONNECTION_PREFACE, FRAME, FRAME_HEADER_BYTES } from "./protocol.ts";

/** A stream whose bytes may become stale before they are written. */
export interface GuardedStream {
  readonly id: number;
  /** Stops sending for as long as the stream's guard asks for. Returns false if it does not. */
  holdIfGuarded(): boolean;
  /** Queues the latest bytes of a held stream again, since its connection has not written them. */
  takeBack(bytes: Uint8Array): void;
}

/**
 * Knows which streams have DATA in a connection's output, and asks their guards just before the
 * write. A busy process mostly freezes in the middle of a turn, when frames are in the output
 * already. A stream that has to wait gets its bytes back, so the others on its connection go on.
 */
export class UnwrittenData {
  readonly #streams: GuardedStream[] = [];

  add(stream: GuardedStream): void {
    if (this.#streams.at(-1) !== stream) this.#streams.push(stream);
  }

  withoutHeld(chunks: readonly Uint8Array[]): readonly Uint8Array[] {
    let held: Map<number, GuardedStream> | undefined;
    for (let stream = this.#streams.pop(); stream !== undefined; stream = this.#streams.pop()) {
      if (stream.holdIfGuarded()) held = (held ?? new Map()).set(stream.id, stream);
    }
    return held === undefined ? chunks : [returnData(Buffer.concat(chunks), held)];
  }
}

/** Gives these streams the payloads of their DATA frames, and returns all other frames. */
function returnData(output: Buffer, streams: ReadonlyMap<number, GuardedStream>): Buffer {
  const hasPreface = output.toString("latin1", 0, CONNECTION_PREFACE.length) === CONNECTION_PREFACE;
  let offset = hasPreface ? CONNECTION_PREFACE.length : 0;
  const kept = [output.subarray(0, offset)];
  const payloads = new Map([...streams.keys()].map((id) => [id, [] as Buffer[]]));
  while (offset < output.length) {
    const end = offset + FRAME_HEADER_BYTES + output.readUIntBE(offset, 3);
    const own = output[offset + 3] === FRAME.DATA && payloads.get(output.readUInt32BE(offset + 5));
    if (own) own.push(output.subarray(offset + FRAME_HEADER_BYTES, end));
    else kept.push(output.subarray(offset, end));
    offset = end;
  }
  for (const [id, own] of payloads) streams.get(id)?.takeBack(Buffer.concat(own));
  return Buffer.concat(kept);
}
