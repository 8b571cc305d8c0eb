import { connect, type Socket } from "node:net";
import { CONNECTION_PREFACE, encodeSettings, FLAG, FRAME, HTTP2_ERROR } from "#http2/protocol";
import { frameBytes, uint32 } from "../invoker-transport/raw-http2.ts";

/** A POST of JSON over HTTP/2 that does not end; clients of Node end it before they cancel. */
export class UnfinishedPost {
  readonly socket: Socket;

  constructor(port: number, path: string, body: string) {
    const type = "application/json";
    // Names by their place in the static table of HPACK, values as they are.
    const head = Buffer.concat([
      Buffer.from([0x83, 0x86, 0x01, 1, 0x61, 0x04, path.length]),
      Buffer.from(path),
      Buffer.from([0x0f, 0x10, type.length]),
      Buffer.from(type),
    ]);
    this.socket = connect(port, "127.0.0.1");
    this.socket.on("error", () => {});
    this.socket.write(CONNECTION_PREFACE);
    this.socket.write(frameBytes(FRAME.SETTINGS, 0, 0, encodeSettings([])));
    this.socket.write(frameBytes(FRAME.HEADERS, FLAG.END_HEADERS, 1, head));
    this.socket.write(frameBytes(FRAME.DATA, 0, 1, Buffer.from(body)));
  }

  /** Takes the request back; the connection stays. */
  cancel(): void {
    this.socket.write(frameBytes(FRAME.RST_STREAM, 0, 1, uint32(HTTP2_ERROR.CANCEL)));
  }
}
