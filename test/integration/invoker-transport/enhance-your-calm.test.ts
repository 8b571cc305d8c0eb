// A peer that says ENHANCE_YOUR_CALM has used up its memory for the connection, and has not looked
// at the request: it is sent again over another connection, and what is open goes on. Both HTTP/2
// clients, node:http2 as the peer.
import { constants, type ServerHttp2Stream } from "node:http2";
import { afterEach, describe, expect, test } from "vitest";
import { createTransport } from "#runtime/invoker/transport/create-transport";
import type { Transport } from "#runtime/invoker/transport/transport";
import { type Peer, Recorder, startHttp2 } from "./peers.ts";

let peer: Peer;
let transport: Transport;
afterEach(async () => {
  await transport.close();
  await peer.stop();
});

function open(path: string): Recorder {
  const recorder = new Recorder();
  transport.open({ method: "POST", path, headers: [] }, recorder).end();
  return recorder;
}

describe.each(["own", "node"] as const)("the %s client", (http2Client) => {
  /** Refuses the first requests for "/calm", and answers those for "/held" when told to. */
  async function start(
    refusalCount: number,
  ): Promise<{ readonly held: Promise<ServerHttp2Stream> }> {
    const held = Promise.withResolvers<ServerHttp2Stream>();
    let refused = 0;
    peer = await startHttp2((stream, headers) => {
      if (headers[":path"] === "/held") held.resolve(stream);
      else if (headers[":path"] === "/calm" && refused++ < refusalCount) {
        stream.close(constants.NGHTTP2_ENHANCE_YOUR_CALM);
      } else {
        stream.respond({ ":status": 200 });
        stream.end("answer");
      }
    });
    const uri = `http://127.0.0.1:${peer.port}`;
    transport = createTransport({ uri, protocol: "h2" }, { http2Client });
    return { held: held.promise };
  }

  test("sends a refused request over another connection, and lets open ones finish", async () => {
    const arrived = await start(2);
    const held = open("/held");
    const heldStream = await arrived.held;

    const calmed = open("/calm");
    await calmed.over();
    heldStream.respond({ ":status": 200 });
    heldStream.end("late");
    await held.over();

    expect(calmed.events).toEqual(["head", "data", "end"]);
    expect(calmed.body.toString()).toBe("answer");
    expect(held.body.toString()).toBe("late");
    expect(peer.sessions).toHaveLength(3);
  });

  test("closes the connection when nothing is left on it", async () => {
    await start(1);
    await open("/answer").over();
    const [session] = peer.sessions;
    const closed = new Promise<void>((resolve) => session?.once("close", resolve));

    const calmed = open("/calm");

    await closed;
    await calmed.over();
    expect(calmed.body.toString()).toBe("answer");
  });
});
