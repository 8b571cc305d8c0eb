import type { Duplex } from "node:stream";
import { readSocketDirectly } from "#async/direct-socket";
import type { Clock } from "#base/clock";
import { allocatePooledBytes } from "#base/pooled-bytes";
import { STREAM_MESSAGE_BYTES_MAX } from "#base/size-limits";
import { type Frame, FrameParser } from "#http2/frame-parser";
import { HeaderBlockWriter } from "#http2/header-block-writer";
import { HpackDecoder } from "#http2/hpack-decoder";
import { HPACK_STATIC_TABLE } from "#http2/hpack-static-table";
import type { OutputBuffer } from "#http2/output-buffer";
import {
  CONNECTION_PREFACE,
  DEFAULT_WINDOW_BYTES,
  encodeSettings,
  FLAG,
  FRAME,
  FRAME_HEADER_BYTES,
  FRAME_PAYLOAD_BYTES_MAX,
  SETTING,
} from "#http2/protocol";
import { SocketWriter } from "#http2/socket-writer";
import { WINDOW_BYTES } from "./grpc.ts";
import { byteCountOf, type Parts } from "./message-parts.ts";
import { SendWindow, WIDE_WINDOW_BYTES } from "./send-window.ts";

export interface SingleStreamEvents {
  /** Gets the headers, and later the trailers. Messages are read only after it returns true. */
  onHeaders(fields: ReadonlyMap<string, string>): boolean;
  onMessage(bytes: Uint8Array): void;
  /** Called once when the stream or its connection has ended, but not after `stop`. */
  onEnd(reason: string): void;
}

const STREAM_ID = 1;
/** A gRPC message begins with a flag for compression, and its length. */
const PREFIX_BYTES = 5;
/** The window of the other side is refilled whenever it has used this much. */
const REFILL_BYTES = WINDOW_BYTES / 4;
/** An experimental setting, which other servers ignore. It says that one stream will follow. */
const ONE_STREAM = [0xf5e7, 1] as const;
/** Every version recognizes a `SingleStream` by these first settings, so they never change. */
const SIGNATURE = encodeSettings([ONE_STREAM, [SETTING.INITIAL_WINDOW_SIZE, WINDOW_BYTES]]);
/**
 * This setting says that its sender keeps to a `SendWindow`, so it gets `WIDE_WINDOW_BYTES` of
 * credit. Earlier versions would clog a slow link with that much.
 */
const HAS_SEND_WINDOW = 0xf5e8;
const SETTINGS = Buffer.concat([SIGNATURE, encodeSettings([[HAS_SEND_WINDOW, 1]])]);
const PROBE = new Uint8Array(8);
const PREFACE = Buffer.from(CONNECTION_PREFACE, "latin1");
const NOTHING = new Uint8Array(0);

/** Returns whether the first bytes of a connection are those of a `SingleStream`. */
export function beginsSingleStream(first: Buffer): boolean {
  const start = PREFACE.length + FRAME_HEADER_BYTES;
  return first.subarray(start, start + SIGNATURE.length).equals(SIGNATURE);
}

/**
 * One end of an HTTP/2 connection that carries exactly one gRPC stream. The other end may be
 * grpc-js. A message costs one write to the socket, and none of the layers of Node's HTTP/2.
 */
export class SingleStream {
  readonly #events: SingleStreamEvents;
  readonly #clock: Clock;
  readonly #writer: SocketWriter;
  readonly #output: OutputBuffer;
  readonly #position = { block: undefined, offset: 0, epoch: 0 };
  readonly #parser = new FrameParser({ onFrame: (it) => this.#take(it) }, FRAME_PAYLOAD_BYTES_MAX);
  readonly #decoder = new HpackDecoder({ listBytesMax: FRAME_PAYLOAD_BYTES_MAX });
  /** The bytes that may be sent on the connection, and on its stream. */
  #connectionWindow = DEFAULT_WINDOW_BYTES;
  #streamWindow = DEFAULT_WINDOW_BYTES;
  #initialWindow = DEFAULT_WINDOW_BYTES;
  /** It exists once the other end has announced its own. */
  #sendWindow: SendWindow | undefined;
  #receivedBytes = 0;
  /** The parts of the outgoing message that have not found a window yet. */
  #unsent: Uint8Array[] = [];
  #onWritten: (() => void) | undefined;
  /** The incoming prefix or message that is being filled. */
  #incoming = allocatePooledBytes(PREFIX_BYTES);
  #filledBytes = 0;
  #isInPrefix = true;
  #isGreeted = false;
  #isEnded = false;

  /** @param first the bytes that a server has read already. A client gives none. */
  constructor(socket: Duplex, clock: Clock, events: SingleStreamEvents, first?: Buffer) {
    this.#clock = clock;
    this.#events = events;
    this.#writer = new SocketWriter(socket, {
      onWritten: () => this.#continueMessage(),
      onOverflow: () => this.#end("Protocol error: it does not read"),
      onFinished: () => socket.end(),
    });
    this.#output = this.#writer.output;
    if (first === undefined) this.#output.writeRaw(PREFACE);
    else socket.unshift(first.subarray(PREFACE.length));
    this.#output.writeFrame(FRAME.SETTINGS, 0, 0, SETTINGS);
    this.#output.writeNumberFrame(FRAME.WINDOW_UPDATE, 0, WINDOW_BYTES - DEFAULT_WINDOW_BYTES);
    readSocketDirectly(socket, (chunk) => this.#read(chunk), "borrowed");
    socket.resume();
    socket.on("error", (error) => this.#end(error.message));
    socket.on("close", () => this.#end("the connection was closed"));
  }

  /** @param isLast ends the stream, and closes the connection when that is written */
  sendHeaders(fields: Readonly<Record<string, string>>, isLast = false): void {
    const block = new HeaderBlockWriter();
    for (const [name, value] of Object.entries(fields)) {
      if (name.startsWith(":")) block.writeValue(staticIndexOf(name), value);
      else block.writeField(name, value);
    }
    const position = this.#position;
    this.#output.writeHeaders(STREAM_ID, block.bytes, position);
    if (isLast) {
      this.#output.endStream(STREAM_ID, position);
      this.#writer.finish();
    } else this.#writer.flush();
  }

  /** Writes one message, and calls back when the next may follow. */
  write(parts: Parts, onWritten: () => void): void {
    const size = byteCountOf(parts);
    const prefix = allocatePooledBytes(PREFIX_BYTES);
    for (let at = 1; at < PREFIX_BYTES; at++) prefix[at] = size >>> (32 - 8 * at);
    this.#unsent = [prefix];
    for (const part of parts) if (part.length > 0) this.#unsent.push(part);
    this.#onWritten = onWritten;
    if (this.#isEnded) return;
    this.#fillWindow();
    this.#writer.flush();
  }

  /** Stops all events. The owner closes the socket. */
  stop(): void {
    this.#isEnded = true;
    this.#parser.stop();
  }

  #end(reason: string): void {
    if (this.#isEnded) return;
    this.stop();
    this.#events.onEnd(reason);
  }

  /** Sends more of the outgoing message, or reports it as written if nothing of it is left. */
  #continueMessage(): void {
    if (this.#isEnded) return;
    this.#fillWindow();
    if (this.#output.bytes > 0) this.#writer.schedule();
    else if (this.#unsent.length === 0 && !this.#writer.isWriting) {
      const onWritten = this.#onWritten;
      this.#onWritten = undefined;
      onWritten?.();
    }
  }

  #fillWindow(): void {
    for (let [source] = this.#unsent; source !== undefined; [source] = this.#unsent) {
      const credit = Math.min(this.#connectionWindow, this.#streamWindow);
      const window = Math.min(credit, this.#sendWindow?.freeBytes ?? credit);
      if (window <= 0 || this.#writer.capacityBytes <= 0) return;
      const end = Math.min(source.length, window, FRAME_PAYLOAD_BYTES_MAX);
      this.#output.writeData(STREAM_ID, { source, start: 0, end }, this.#position);
      this.#connectionWindow -= end;
      this.#streamWindow -= end;
      if (this.#sendWindow?.noteSent(end)) this.#output.writeFrame(FRAME.PING, 0, 0, PROBE);
      if (end === source.length) this.#unsent.shift();
      else this.#unsent[0] = source.subarray(end);
    }
  }

  #read(chunk: Buffer): void {
    try {
      this.#parser.push(chunk, chunk.length);
    } catch (error) {
      this.#end(`Protocol error: ${(error as Error).message}`);
    }
    this.#continueMessage();
  }

  #take(frame: Frame): void {
    const { type, flags, streamId, buffer, start, end } = frame;
    const isAck = (flags & FLAG.ACK) !== 0;
    if (streamId > STREAM_ID) throw new Error("a second stream");
    if (type === FRAME.DATA || type === FRAME.HEADERS) this.#takeContent(frame);
    else if (type === FRAME.WINDOW_UPDATE && streamId === 0)
      this.#connectionWindow += buffer.readUInt32BE(start);
    else if (type === FRAME.WINDOW_UPDATE) this.#streamWindow += buffer.readUInt32BE(start);
    else if (type === FRAME.SETTINGS && !isAck) this.#takeSettings(frame);
    else if (type === FRAME.PING && !isAck)
      this.#output.writeFrame(FRAME.PING, FLAG.ACK, 0, buffer.subarray(start, end));
    else if (type === FRAME.PING) this.#sendWindow?.acknowledge();
    else if (type === FRAME.RST_STREAM || type === FRAME.GOAWAY) this.#end("it was ended");
  }

  #takeSettings({ buffer, start, end }: Frame): void {
    for (let at = start; at < end; at += 6) {
      const setting = buffer.readUInt16BE(at);
      if (setting === HAS_SEND_WINDOW) this.#widen();
      if (setting !== SETTING.INITIAL_WINDOW_SIZE) continue;
      const bytes = buffer.readUInt32BE(at + 2);
      this.#streamWindow += bytes - this.#initialWindow;
      this.#initialWindow = bytes;
    }
    this.#output.writeFrame(FRAME.SETTINGS, FLAG.ACK, 0, NOTHING);
  }

  #widen(): void {
    if (this.#sendWindow !== undefined) return;
    this.#sendWindow = new SendWindow(this.#clock);
    const settings = encodeSettings([[SETTING.INITIAL_WINDOW_SIZE, WIDE_WINDOW_BYTES]]);
    this.#output.writeFrame(FRAME.SETTINGS, 0, 0, settings);
    this.#output.writeNumberFrame(FRAME.WINDOW_UPDATE, 0, WIDE_WINDOW_BYTES - WINDOW_BYTES);
  }

  #takeContent({ type, flags, buffer, start, end }: Frame): void {
    const isPadded = (flags & FLAG.PADDED) !== 0;
    const from = start + Number(isPadded);
    const to = end - (isPadded ? (buffer[start] ?? 0) : 0);
    if (type === FRAME.DATA) {
      this.#refill(end - start);
      if (this.#isGreeted) this.#takeData(buffer, from, to);
    } else {
      if ((flags & FLAG.END_HEADERS) === 0) throw new Error("the headers are too long");
      const priorityBytes = (flags & FLAG.PRIORITY) === 0 ? 0 : 5;
      const { pairs } = this.#decoder.decode(buffer, from + priorityBytes, to);
      const fields = new Map<string, string>();
      for (let at = 0; at < pairs.length; at += 2) fields.set(pairs[at] ?? "", pairs[at + 1] ?? "");
      this.#isGreeted = this.#events.onHeaders(fields);
    }
    if ((flags & FLAG.END_STREAM) !== 0) this.#end("it was ended");
  }

  #refill(bytes: number): void {
    this.#receivedBytes += bytes;
    if (this.#receivedBytes < REFILL_BYTES) return;
    this.#output.writeNumberFrame(FRAME.WINDOW_UPDATE, 0, this.#receivedBytes);
    this.#output.writeNumberFrame(FRAME.WINDOW_UPDATE, STREAM_ID, this.#receivedBytes);
    this.#receivedBytes = 0;
  }

  /** Copies each message once, since the buffers of the socket and the parser are reused. */
  #takeData(buffer: Buffer, from: number, to: number): void {
    for (let at = from; at < to && !this.#isEnded;) {
      const isAtStart = this.#isInPrefix && this.#filledBytes === 0;
      const start = at + PREFIX_BYTES;
      const end = isAtStart && start <= to ? start + sizeAt(buffer, at) : Infinity;
      if (end <= to) {
        const memory = allocatePooledBytes(end - start);
        const message = Buffer.from(memory.buffer, memory.byteOffset, memory.length);
        buffer.copy(message, 0, start, end);
        this.#events.onMessage(message);
        at = end;
      } else at += this.#gather(buffer, at, to);
    }
  }

  /** Copies a part of a message that spans frames. Returns the number of bytes that it took. */
  #gather(buffer: Buffer, from: number, to: number): number {
    const count = buffer.copy(this.#incoming, this.#filledBytes, from, to);
    this.#filledBytes += count;
    while (this.#filledBytes === this.#incoming.length) {
      const [full, isPrefix] = [this.#incoming, this.#isInPrefix];
      this.#incoming = allocatePooledBytes(isPrefix ? sizeAt(full, 0) : PREFIX_BYTES);
      this.#filledBytes = 0;
      this.#isInPrefix = !isPrefix;
      if (!isPrefix) this.#events.onMessage(full);
    }
    return count;
  }
}

function staticIndexOf(name: string): number {
  return HPACK_STATIC_TABLE.findIndex(([known]) => known === name);
}

/** Reads the size of a message from its prefix. */
function sizeAt(bytes: Uint8Array, start: number): number {
  let size = 0;
  for (let at = start + 1; at < start + PREFIX_BYTES; at++) size = size * 256 + (bytes[at] ?? 0);
  if (bytes[start] !== 0) throw new Error("a compressed message");
  if (size > STREAM_MESSAGE_BYTES_MAX) throw new Error(`a message of ${size} bytes`);
  return size;
}
