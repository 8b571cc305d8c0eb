/**
 * The client side of HTTP/2, only as much as an open loop needs: the client of Node takes more CPU
 * for a request than a server does. Requests of one turn leave in one write.
 */
import { once } from "node:events";
import { createConnection, type Socket } from "node:net";
import { HpackDecoder } from "#http2/hpack-decoder";
import {
  CONNECTION_PREFACE,
  DEFAULT_WINDOW_BYTES,
  FLAG,
  FRAME,
  FRAME_HEADER_BYTES,
  UINT31_MAX,
} from "#http2/protocol";

/** Called with the status, 0 for a stream that was reset, and whether it says when to retry. */
export type OnStatus = (status: number, hasRetryAfter: boolean) => void;

/** Encodes the head of a POST without a body, as literal fields of less than 127 bytes each. */
export function encodeHead(path: string): Buffer {
  const fields = { ":method": "POST", ":scheme": "http", ":authority": "bench", ":path": path };
  const literal = (text: string) => Buffer.concat([Buffer.of(text.length), Buffer.from(text)]);
  return Buffer.concat(
    Object.entries(fields).flatMap(([name, value]) => [
      Buffer.of(0),
      literal(name),
      literal(value),
    ]),
  );
}

/** One connection. The caller keeps to the number of streams that the server allows. */
export class LightHttp2Client {
  readonly #socket: Socket;
  readonly #decoder = new HpackDecoder({ listBytesMax: 64 * 1024 });
  readonly #streams = new Map<number, { onStatus: OnStatus; fields: readonly string[] }>();
  #nextStreamId = 1;
  #output: Buffer[] = [];
  #rest: Buffer | undefined;

  private constructor(socket: Socket, onFailure: (error: Error) => void) {
    this.#socket = socket;
    socket.on("data", (chunk: Buffer) => this.#receive(chunk));
    socket.on("error", onFailure);
    socket.on("end", () => onFailure(new Error("The server closed the connection")));
    socket.write(CONNECTION_PREFACE);
    this.#frame(FRAME.SETTINGS, 0, 0, Buffer.alloc(0));
    // Enough for the answers of hours.
    const increment = Buffer.alloc(4);
    increment.writeUInt32BE(UINT31_MAX - DEFAULT_WINDOW_BYTES);
    this.#frame(FRAME.WINDOW_UPDATE, 0, 0, increment);
  }

  static async open(port: number, onFailure: (error: Error) => void): Promise<LightHttp2Client> {
    const socket = createConnection({ port, host: "127.0.0.1", noDelay: true });
    await once(socket, "connect");
    return new LightHttp2Client(socket, onFailure);
  }

  send(head: Buffer, onStatus: OnStatus): void {
    this.#streams.set(this.#nextStreamId, { onStatus, fields: [] });
    this.#frame(FRAME.HEADERS, FLAG.END_HEADERS | FLAG.END_STREAM, this.#nextStreamId, head);
    this.#nextStreamId += 2;
  }

  close(): void {
    this.#socket.destroy();
  }

  #frame(type: number, flags: number, streamId: number, payload: Buffer): void {
    const header = Buffer.allocUnsafe(FRAME_HEADER_BYTES);
    header.writeUIntBE(payload.length, 0, 3);
    header[3] = type;
    header[4] = flags;
    header.writeUInt32BE(streamId, 5);
    if (this.#output.length === 0) {
      setImmediate(() => this.#socket.write(Buffer.concat(this.#output.splice(0))));
    }
    this.#output.push(header, payload);
  }

  #receive(chunk: Buffer): void {
    const source = this.#rest === undefined ? chunk : Buffer.concat([this.#rest, chunk]);
    let at = 0;
    while (source.length - at >= FRAME_HEADER_BYTES) {
      const end = at + FRAME_HEADER_BYTES + source.readUIntBE(at, 3);
      if (end > source.length) break;
      this.#takeFrame(source, at, end);
      at = end;
    }
    this.#rest = at === source.length ? undefined : source.subarray(at);
  }

  #takeFrame(source: Buffer, at: number, end: number): void {
    const type = source[at + 3] as number;
    const flags = source[at + 4] as number;
    const streamId = source.readUInt32BE(at + 5);
    const start = at + FRAME_HEADER_BYTES;
    if ((type === FRAME.SETTINGS || type === FRAME.PING) && (flags & FLAG.ACK) === 0) {
      this.#frame(type, FLAG.ACK, 0, source.subarray(start, type === FRAME.PING ? end : start));
    }
    const stream = this.#streams.get(streamId);
    if (stream === undefined || type === FRAME.WINDOW_UPDATE) return;
    if (type === FRAME.HEADERS) stream.fields = this.#decoder.decode(source, start, end).pairs;
    if (type !== FRAME.RST_STREAM && (flags & FLAG.END_STREAM) === 0) return;
    this.#streams.delete(streamId);
    // The status is the first field of an answer.
    stream.onStatus(Number(stream.fields[1] ?? 0), stream.fields.includes("retry-after"));
  }
}
