/** The deployment's end of a connection, for each of the two HTTP/2 clients. A test drives it. */
import { EventEmitter } from "node:events";
import type { OnReadOpts } from "node:net";
import { Duplex } from "node:stream";
import { CONNECTION_PREFACE, FLAG, FRAME } from "#http2/protocol";

type Fields = Readonly<Record<string, string>>;

/** Requests are numbered from 0 on each connection. */
export interface FakePeer {
  readonly requestCount: number;
  readonly pingCount: number;
  readonly destroyed: boolean;
  accept(slots?: number): void;
  head(request: number, fields?: Fields): void;
  finish(request: number): void;
  resetStream(request: number, http2Code: number): void;
  goAway(http2Code?: number): void;
  pong(): void;
  destroy(error?: Error): unknown;
}

function uint32(...values: number[]): number[] {
  return values.flatMap((value) => [value >>> 24, value >>> 16, value >>> 8, value]);
}

export class FakeSocket extends Duplex implements FakePeer {
  readonly options: { readonly onread?: OnReadOpts };
  readonly remotePort = 9;
  remoteAddress: string | undefined;
  connecting = true;
  written = Buffer.alloc(0);

  constructor(options: FakeSocket["options"] = {}, remoteAddress?: string) {
    super({ read() {} });
    this.options = options;
    this.remoteAddress = remoteAddress;
  }

  override _write(chunk: Buffer, _encoding: string, done: () => void): void {
    this.written = Buffer.concat([this.written, chunk]);
    done();
  }

  unref(): this {
    return this;
  }

  setNoDelay(): void {}

  setTimeout(): void {}

  setKeepAlive(): void {}

  ref(): void {}

  destroySoon(): void {
    this.destroy();
  }

  get requestCount(): number {
    return this.received(FRAME.HEADERS).length;
  }

  get pingCount(): number {
    return this.received(FRAME.PING).length;
  }

  /** Returns the payloads of the client's frames of one type. */
  received(type: number, streamId?: number): Buffer[] {
    const payloads: Buffer[] = [];
    for (let rest = this.written.subarray(CONNECTION_PREFACE.length); rest.length > 0;) {
      const [end, id] = [9 + rest.readUIntBE(0, 3), rest.readUInt32BE(5)];
      if (rest[3] === type && (streamId ?? id) === id) payloads.push(rest.subarray(9, end));
      rest = rest.subarray(end);
    }
    return payloads;
  }

  send(type: number, flags: number, streamId: number, payload: ArrayLike<number> = []): void {
    const header = [...uint32(payload.length).slice(1), type, flags, ...uint32(streamId)];
    const frame = Buffer.concat([Uint8Array.from(header), Uint8Array.from(payload)]);
    this.options.onread?.callback(frame.length, frame);
  }

  accept(slots = 1_000): void {
    [this.remoteAddress, this.connecting] = ["127.0.0.1", false];
    this.emit("connect");
    this.send(FRAME.SETTINGS, 0, 0, [0, 3, ...uint32(slots)]);
  }

  head(request: number, fields: Fields = {}): void {
    const text = (value: string) => [value.length, ...Buffer.from(value)];
    const all = Object.entries({ ":status": "200", ...fields });
    const block = all.flatMap(([name, value]) => [0, ...text(name), ...text(value)]);
    this.send(FRAME.HEADERS, FLAG.END_HEADERS, 2 * request + 1, block);
  }

  finish(request: number): void {
    this.send(FRAME.DATA, FLAG.END_STREAM, 2 * request + 1);
  }

  resetStream(request: number, http2Code: number): void {
    this.send(FRAME.RST_STREAM, 0, 2 * request + 1, uint32(http2Code));
  }

  goAway(http2Code = 0, lastStreamId = 2 ** 31 - 1): void {
    this.send(FRAME.GOAWAY, 0, 0, uint32(lastStreamId, http2Code));
  }

  pong(): void {
    this.send(FRAME.PING, FLAG.ACK, 0, this.received(FRAME.PING).at(-1));
  }
}

class FakeRequest extends EventEmitter {
  session: FakeSession | undefined;
  rstCode = 0;

  end(): void {}

  close(http2Code: number): void {
    this.rstCode ||= http2Code;
    process.nextTick(() => this.emit("close"));
  }
}

/** Stands for a session of `node:http2`. */
export class FakeSession extends EventEmitter implements FakePeer {
  readonly socket = new FakeSocket();
  readonly remoteSettings = { maxConcurrentStreams: 0 };
  readonly requests: FakeRequest[] = [];
  pingCount = 0;
  destroyed = false;
  pong = (): void => {};

  get requestCount(): number {
    return this.requests.length;
  }

  setLocalWindowSize(): void {}

  setTimeout(): void {}

  request(): FakeRequest {
    const request = Object.assign(new FakeRequest(), { session: this });
    this.requests.push(request);
    return request;
  }

  ping(onAnswer: () => void): void {
    this.pingCount++;
    this.pong = onAnswer;
  }

  close(): void {
    this.destroy();
  }

  destroy(error?: Error): void {
    this.destroyed = true;
    if (error !== undefined) this.emit("error", error);
    for (const request of this.requests) request.close(8);
    process.nextTick(() => this.emit("close"));
  }

  accept(slots = 1_000): void {
    this.socket.accept();
    this.remoteSettings.maxConcurrentStreams = slots;
    this.emit("remoteSettings");
  }

  head(request: number, fields: Fields = {}): void {
    this.requests[request]?.emit("response", { ":status": 200, ...fields });
  }

  finish(request: number): void {
    for (const event of ["end", "close"]) this.requests[request]?.emit(event);
  }

  resetStream(request: number, http2Code: number): void {
    this.requests[request]?.close(http2Code);
  }

  goAway(http2Code = 0): void {
    this.emit("goaway", http2Code);
  }
}
