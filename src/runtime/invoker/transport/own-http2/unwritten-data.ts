import { CONNECTION_PREFACE, FRAME, FRAME_HEADER_BYTES } from "#http2/protocol";
import type { Http2Stream } from "./stream.ts";

/**
 * Knows which streams have DATA in a connection's output, and asks their guards just before the
 * write. A busy process mostly freezes in the middle of a turn, when frames are in the output
 * already. A stream that has to wait gets its bytes back, so the others on its connection go on.
 */
export class UnwrittenData {
  readonly #streams: Http2Stream[] = [];

  add(stream: Http2Stream): void {
    if (this.#streams.at(-1) !== stream) this.#streams.push(stream);
  }

  withoutHeld(chunks: readonly Uint8Array[]): readonly Uint8Array[] {
    let held: Map<number, Http2Stream> | undefined;
    for (let stream = this.#streams.pop(); stream !== undefined; stream = this.#streams.pop()) {
      if (stream.holdIfGuarded()) held = (held ?? new Map()).set(stream.id, stream);
    }
    return held === undefined ? chunks : [returnData(Buffer.concat(chunks), held)];
  }
}

/** Gives these streams the payloads of their DATA frames, and returns all other frames. */
function returnData(output: Buffer, streams: ReadonlyMap<number, Http2Stream>): Buffer {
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
