/**
 * Validates every received frame against RFC 9113, section 6, and turns it into an event. This file
 * enforces the rules for frames and header blocks, while the connection tracks which streams exist.
 *
 * Connection errors are thrown as `ConnectionFault`. Stream errors are reported through
 * `onStreamFault`.
 */

import { FloodGuard } from "./flood-guard.ts";
import type { Frame, FrameSink } from "./frame-parser.ts";
import type { HeadDecoder } from "./head-decoder.ts";
import {
  ConnectionFault,
  FLAG,
  FRAME,
  FRAME_PAYLOAD_BYTES_MAX,
  HTTP2_ERROR,
  SETTING,
  UINT31_MAX,
} from "./protocol.ts";

/**
 * The maximum compressed size of a header block over all its frames. More closes the connection.
 */
const HEADER_BLOCK_BYTES_MAX = 128 * 1024;
/** At most this many bytes of a GOAWAY frame's debug data are kept. */
const DEBUG_DATA_BYTES_MAX = 256;
const SETTING_BYTES = 6;
const PRIORITY_FIELD_BYTES = 5;

/** The peer's settings. A field is undefined if the SETTINGS frame omitted it. */
export interface PeerSettings {
  readonly concurrentStreamsMax: number | undefined;
  readonly initialWindowBytes: number | undefined;
  readonly framePayloadBytesMax: number | undefined;
}

/** A DATA frame without its padding. */
export interface ReceivedDataFrame {
  readonly streamId: number;
  /** Valid only during the call. */
  readonly chunk: Buffer;
  /** The bytes that count for flow control, including padding. */
  readonly flowBytes: number;
  readonly endStream: boolean;
}

/** The callbacks through which `FrameReceiver` reports frames to its connection. */
export interface FrameEvents<Head> {
  /**
   * Whether a stream has not been opened yet (the state "idle" of RFC 9113). DATA, RST_STREAM or
   * WINDOW_UPDATE on it is a connection error.
   */
  isIdle(streamId: number): boolean;
  onSettings(settings: PeerSettings): void;
  onSettingsAck(): void;
  onHead(streamId: number, head: Head, endStream: boolean): void;
  onData(data: ReceivedDataFrame): void;
  onReset(streamId: number, http2Code: number): void;
  onPing(payload: Buffer): void;
  onPingAck(payload: Buffer): void;
  onGoaway(lastStreamId: number, http2Code: number, debugText: string): void;
  /** Reports a WINDOW_UPDATE frame. Stream id 0 means the connection's window. */
  onWindowUpdate(streamId: number, increment: number): void;
  onStreamFault(streamId: number, http2Code: number, message: string): void;
}

function protocolError(message: string): ConnectionFault {
  return new ConnectionFault(HTTP2_ERROR.PROTOCOL_ERROR, message);
}

function sizeError(message: string): ConnectionFault {
  return new ConnectionFault(HTTP2_ERROR.FRAME_SIZE_ERROR, message);
}

function requireStream(frame: Frame, name: string): void {
  if (frame.streamId === 0) throw protocolError(`${name} frame on stream 0`);
}

function requireConnection(frame: Frame, name: string): void {
  if (frame.streamId !== 0) throw protocolError(`${name} frame on stream ${frame.streamId}`);
}

function requireSize(frame: Frame, bytes: number, name: string): void {
  if (frame.end - frame.start !== bytes) {
    throw sizeError(`${name} frame of ${frame.end - frame.start} bytes`);
  }
}

/** Rejects a stream that depends on itself (RFC 7540, 5.3.1). Priorities are otherwise ignored. */
function requireOtherParent(frame: Frame, at: number): void {
  const parentId = frame.buffer.readUInt32BE(at) & UINT31_MAX;
  if (parentId === frame.streamId) throw protocolError(`Stream ${parentId} depends on itself`);
}

export interface FrameReceiverOptions<Head> {
  /** The role of this end of the connection. Only clients open streams. */
  readonly role: "client" | "server";
  readonly heads: HeadDecoder<Head>;
  readonly nowMs: () => number;
  /** The number of unproductive frames allowed per second. More close the connection. */
  readonly idleFramesMax?: number;
}

export class FrameReceiver<Head> implements FrameSink {
  readonly guard: FloodGuard;
  readonly #events: FrameEvents<Head>;
  readonly #heads: HeadDecoder<Head>;
  readonly #isServer: boolean;
  #sawSettings = false;
  /** The stream whose header block is being continued; 0 for none. */
  #blockStreamId = 0;
  #blockEndsStream = false;
  #blockParts: Buffer[] = [];
  #blockBytes = 0;

  constructor(events: FrameEvents<Head>, options: FrameReceiverOptions<Head>) {
    this.#events = events;
    this.#heads = options.heads;
    this.#isServer = options.role === "server";
    this.guard = new FloodGuard(options.nowMs, options.idleFramesMax);
  }

  /** Handles one frame; throws `ConnectionFault` if the connection has to end. */
  onFrame(frame: Frame): void {
    if (this.#blockStreamId !== 0 && frame.type !== FRAME.CONTINUATION) {
      throw protocolError("Header block is interrupted by another frame");
    }
    if (!this.#sawSettings) this.#requirePreface(frame);
    switch (frame.type) {
      case FRAME.DATA:
        this.#receiveData(frame);
        break;
      case FRAME.HEADERS:
        this.#receiveHeaders(frame);
        break;
      case FRAME.CONTINUATION:
        this.#receiveContinuation(frame);
        break;
      case FRAME.WINDOW_UPDATE:
        this.#receiveWindowUpdate(frame);
        break;
      case FRAME.RST_STREAM:
        this.#receiveReset(frame);
        break;
      case FRAME.SETTINGS:
        this.#receiveSettings(frame);
        break;
      case FRAME.PING:
        this.#receivePing(frame);
        break;
      case FRAME.GOAWAY:
        this.#receiveGoaway(frame);
        break;
      case FRAME.PRIORITY:
        requireStream(frame, "PRIORITY");
        this.guard.spend();
        if (frame.end - frame.start !== PRIORITY_FIELD_BYTES) {
          const { streamId } = frame;
          this.#events.onStreamFault(streamId, HTTP2_ERROR.FRAME_SIZE_ERROR, "Odd PRIORITY frame");
        } else {
          requireOtherParent(frame, frame.start);
        }
        return;
      case FRAME.PUSH_PROMISE:
        throw protocolError("PUSH_PROMISE frame, which is not allowed here");
      default:
        // Ignore frames of unknown types, which are extensions, but count them against the flood
        // guard.
        this.guard.spend();
    }
  }

  #requirePreface(frame: Frame): void {
    if (frame.type !== FRAME.SETTINGS || (frame.flags & FLAG.ACK) !== 0) {
      throw protocolError("First frame of the peer is not SETTINGS");
    }
    this.#sawSettings = true;
  }

  #requireKnown(frame: Frame, name: string): void {
    requireStream(frame, name);
    if (this.#events.isIdle(frame.streamId)) {
      throw protocolError(`${name} frame on stream ${frame.streamId}, which was not opened`);
    }
  }

  /** Clients open streams with HEADERS, in ascending order and with odd numbers. */
  #requireOpenable(frame: Frame): void {
    requireStream(frame, "HEADERS");
    const { streamId } = frame;
    if (!this.#events.isIdle(streamId) || (this.#isServer && streamId % 2 === 1)) return;
    throw protocolError(`HEADERS frame on stream ${streamId}, which was not opened`);
  }

  /**
   * Returns the end of the payload without its padding. `start` points past the pad length byte.
   */
  #endWithoutPadding(frame: Frame, start: number): number {
    if ((frame.flags & FLAG.PADDED) === 0) return frame.end;
    const end = frame.end - (frame.buffer[frame.start] ?? 0);
    if (frame.start >= frame.end || end < start) throw protocolError("Padding exceeds its frame");
    return end;
  }

  #receiveData(frame: Frame): void {
    this.#requireKnown(frame, "DATA");
    const start = frame.start + ((frame.flags & FLAG.PADDED) === 0 ? 0 : 1);
    const end = this.#endWithoutPadding(frame, start);
    const endStream = (frame.flags & FLAG.END_STREAM) !== 0;
    if (start === end && !endStream) this.guard.spend();
    this.#events.onData({
      streamId: frame.streamId,
      chunk: frame.buffer.subarray(start, end),
      flowBytes: frame.end - frame.start,
      endStream,
    });
  }

  #receiveHeaders(frame: Frame): void {
    this.#requireOpenable(frame);
    const start =
      frame.start +
      ((frame.flags & FLAG.PADDED) === 0 ? 0 : 1) +
      ((frame.flags & FLAG.PRIORITY) === 0 ? 0 : PRIORITY_FIELD_BYTES);
    const end = this.#endWithoutPadding(frame, start);
    if (start > end) throw sizeError("HEADERS frame is too short for its flags");
    if ((frame.flags & FLAG.PRIORITY) !== 0) {
      requireOtherParent(frame, start - PRIORITY_FIELD_BYTES);
    }
    const endStream = (frame.flags & FLAG.END_STREAM) !== 0;
    if ((frame.flags & FLAG.END_HEADERS) !== 0) {
      const head = this.#heads.decode(frame.buffer, start, end);
      this.#events.onHead(frame.streamId, head, endStream);
      return;
    }
    this.#blockStreamId = frame.streamId;
    this.#blockEndsStream = endStream;
    this.#blockParts = [];
    this.#blockBytes = 0;
    this.#addToBlock(frame.buffer.subarray(start, end));
  }

  #receiveContinuation(frame: Frame): void {
    if (this.#blockStreamId === 0 || frame.streamId !== this.#blockStreamId) {
      throw protocolError("CONTINUATION frame without its header block");
    }
    this.#addToBlock(frame.buffer.subarray(frame.start, frame.end));
    if ((frame.flags & FLAG.END_HEADERS) === 0) return;
    const block = Buffer.concat(this.#blockParts, this.#blockBytes);
    const streamId = this.#blockStreamId;
    this.#blockStreamId = 0;
    this.#blockParts = [];
    const head = this.#heads.decode(block, 0, block.length);
    this.#events.onHead(streamId, head, this.#blockEndsStream);
  }

  #addToBlock(part: Buffer): void {
    // Count small fragments against the flood guard, since with them a sender could prolong a
    // header block endlessly at no cost.
    if (part.length < FRAME_PAYLOAD_BYTES_MAX) this.guard.spend();
    this.#blockBytes += part.length;
    if (this.#blockBytes > HEADER_BLOCK_BYTES_MAX) {
      throw new ConnectionFault(
        HTTP2_ERROR.ENHANCE_YOUR_CALM,
        `Header block is larger than ${HEADER_BLOCK_BYTES_MAX} bytes`,
      );
    }
    if (part.length > 0) this.#blockParts.push(Buffer.from(part));
  }

  #receiveWindowUpdate(frame: Frame): void {
    requireSize(frame, 4, "WINDOW_UPDATE");
    if (frame.streamId !== 0) this.#requireKnown(frame, "WINDOW_UPDATE");
    this.guard.spend();
    const increment = frame.buffer.readUInt32BE(frame.start) & UINT31_MAX;
    if (increment > 0) {
      this.#events.onWindowUpdate(frame.streamId, increment);
      return;
    }
    if (frame.streamId === 0) throw protocolError("WINDOW_UPDATE frame with an increment of zero");
    const message = "WINDOW_UPDATE frame with an increment of zero";
    this.#events.onStreamFault(frame.streamId, HTTP2_ERROR.PROTOCOL_ERROR, message);
  }

  #receiveReset(frame: Frame): void {
    this.#requireKnown(frame, "RST_STREAM");
    requireSize(frame, 4, "RST_STREAM");
    this.guard.spend();
    this.#events.onReset(frame.streamId, frame.buffer.readUInt32BE(frame.start));
  }

  #receivePing(frame: Frame): void {
    requireConnection(frame, "PING");
    requireSize(frame, 8, "PING");
    this.guard.spend();
    const payload = frame.buffer.subarray(frame.start, frame.end);
    if ((frame.flags & FLAG.ACK) === 0) this.#events.onPing(payload);
    else this.#events.onPingAck(payload);
  }

  #receiveGoaway(frame: Frame): void {
    requireConnection(frame, "GOAWAY");
    this.guard.spend();
    if (frame.end - frame.start < 8) throw sizeError("GOAWAY frame is too short");
    const debugStart = frame.start + 8;
    const debugEnd = Math.min(frame.end, debugStart + DEBUG_DATA_BYTES_MAX);
    this.#events.onGoaway(
      frame.buffer.readUInt32BE(frame.start) & UINT31_MAX,
      frame.buffer.readUInt32BE(frame.start + 4),
      frame.buffer.toString("latin1", debugStart, debugEnd).replaceAll(/[^\x20-\x7e]/g, "?"),
    );
  }

  #receiveSettings(frame: Frame): void {
    requireConnection(frame, "SETTINGS");
    this.guard.spend();
    const bytes = frame.end - frame.start;
    if ((frame.flags & FLAG.ACK) !== 0) {
      if (bytes !== 0) throw sizeError("Acknowledgement of SETTINGS has a payload");
      this.#events.onSettingsAck();
      return;
    }
    if (bytes % SETTING_BYTES !== 0) throw sizeError(`SETTINGS frame of ${bytes} bytes`);
    this.#events.onSettings(decodeSettings(frame, this.#isServer));
  }
}

function decodeSettings(frame: Frame, isFromClient: boolean): PeerSettings {
  let concurrentStreamsMax: number | undefined;
  let initialWindowBytes: number | undefined;
  let framePayloadBytesMax: number | undefined;
  for (let at = frame.start; at < frame.end; at += SETTING_BYTES) {
    const id = frame.buffer.readUInt16BE(at);
    const value = frame.buffer.readUInt32BE(at + 2);
    switch (id) {
      case SETTING.MAX_CONCURRENT_STREAMS:
        concurrentStreamsMax = value;
        break;
      case SETTING.INITIAL_WINDOW_SIZE:
        if (value > UINT31_MAX) {
          throw new ConnectionFault(HTTP2_ERROR.FLOW_CONTROL_ERROR, "Initial window is too large");
        }
        initialWindowBytes = value;
        break;
      case SETTING.MAX_FRAME_SIZE:
        if (value < FRAME_PAYLOAD_BYTES_MAX || value > 0xff_ffff) {
          throw protocolError(`Setting of the frame size to ${value} bytes`);
        }
        framePayloadBytesMax = value;
        break;
      case SETTING.ENABLE_PUSH:
        if (value > (isFromClient ? 1 : 0)) throw protocolError(`ENABLE_PUSH is set to ${value}`);
        break;
      default:
        break;
    }
  }
  return { concurrentStreamsMax, initialWindowBytes, framePayloadBytesMax };
}
