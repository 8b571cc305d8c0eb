import { once } from "node:events";
import { createServer, type ServerHttp2Stream } from "node:http2";
import type { AddressInfo } from "node:net";
import { encodeFrame } from "#core/service-protocol/index";
import type { Scenario } from "../scenario.ts";

const MESSAGE_BYTES = 31 * 1024 * 1024;
const CALLS = 4;
const SUSPENSION = 0x0001;
/** An empty text in the list of awaited signals, and an awaited completion. */
const EMPTY_SIGNAL = [0x1a, 0];
const COMPLETION = [0x08, 1];

const MANIFEST = {
  protocolMode: "BIDI_STREAM",
  minProtocolVersion: 5,
  maxProtocolVersion: 6,
  services: [{ name: "Dear", ty: "SERVICE", handlers: [{ name: "wait" }] }],
};

export const scenario: Scenario = {
  says: "messages that take many times their size in memory are refused, and cost no one else",
  isComparable: false,
  isQuick: true,
  async run(stage) {
    const body = Buffer.alloc(MESSAGE_BYTES, Buffer.from(EMPTY_SIGNAL));
    const suspension = encodeFrame(SUSPENSION, Buffer.concat([Buffer.from(COMPLETION), body]));
    const server = createServer();
    server.on("stream", (stream: ServerHttp2Stream, headers) => {
      stream.on("error", () => {}); // The server cuts the stream of a message that it refuses.
      if (headers[":path"] === "/discover") {
        const type = "application/vnd.restate.endpointmanifest.v3+json";
        stream.respond({ ":status": 200, "content-type": type });
        stream.end(JSON.stringify(MANIFEST));
        return;
      }
      stream.respond({ ":status": 200, "content-type": headers["content-type"] ?? "" });
      stream.end(suspension);
    });
    await once(server.listen(0, "127.0.0.1"), "listening");
    stage.onClose(() => server.close());

    const node = await stage.node();
    await stage.register(node, await stage.handlers());
    await stage.register(node, `http://127.0.0.1:${(server.address() as AddressInfo).port}`);
    for (let i = 0; i < CALLS; i++) await stage.call(node, "Dear/wait/send");
    while (!node.log.includes("the lists of a message hold more than") && node.isRunning) {
      await new Promise((resolve) => setTimeout(resolve, 50));
    }

    const echo = await stage.call(node, "Handlers/echo", "small");
    stage.check("the node runs on", node.isRunning);
    stage.check("small calls are answered", echo.status === 200, echo);
  },
};
