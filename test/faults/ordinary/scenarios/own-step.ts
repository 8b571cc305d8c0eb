import { once } from "node:events";
import { createServer, type ServerHttp2Stream } from "node:http2";
import type { AddressInfo } from "node:net";
import { encodeFrame } from "#core/service-protocol/index";
import { restate } from "#fixtures/restate-protocol";
import type { Scenario } from "../scenario.ts";
import type { Stage } from "../stage.ts";

const TIMEOUT_MS = 40_000;
const STEP = 1;

const MANIFEST = {
  protocolMode: "BIDI_STREAM",
  minProtocolVersion: 5,
  maxProtocolVersion: 5,
  services: [{ name: "Patient", ty: "VIRTUAL_OBJECT", handlers: [{ name: "work" }] }],
};

/** A step that was begun, and a handler that suspends until it has the result of that step. */
const BEGINS = Buffer.concat([
  encodeFrame(
    0x0411,
    restate.RunCommandMessage.encode({ resultCompletionId: STEP, name: "step" }).finish(),
  ),
  encodeFrame(0x0001, restate.SuspensionMessage.encode({ waitingCompletions: [STEP] }).finish()),
]);
const ENDS = Buffer.concat([
  encodeFrame(
    0x0401,
    restate.OutputCommandMessage.encode({ value: { content: Buffer.from('"done"') } }).finish(),
  ),
  encodeFrame(0x0003, new Uint8Array()),
]);

export const scenario: Scenario = {
  says: "a call that waits for its own unfinished step is tried again, and frees its key",
  isComparable: true,
  isQuick: true,
  async run(stage) {
    const node = await stage.node();
    await stage.register(node, await serve(stage));

    const call = { timeoutMs: TIMEOUT_MS };
    const first = await stage.call(node, "Patient/ada/work", undefined, call);
    const next = await stage.call(node, "Patient/ada/work", undefined, call);

    stage.check("it ends", first.text === '"done"', first);
    stage.check("so does the next call of the key", next.text === '"done"', next);
  },
};

/** A deployment whose handler suspends at its first attempt, whatever it has done. */
async function serve(stage: Stage): Promise<string> {
  const seen = new Set<string>();
  const server = createServer();
  server.on("stream", (stream: ServerHttp2Stream, headers) => {
    stream.on("error", () => {});
    if (headers[":path"] === "/discover") {
      const type = "application/vnd.restate.endpointmanifest.v3+json";
      stream.respond({ ":status": 200, "content-type": type });
      stream.end(JSON.stringify(MANIFEST));
      return;
    }
    stream.resume();
    const id = String(headers["x-restate-invocation-id"]);
    const isAgain = seen.has(id);
    seen.add(id);
    stream.respond({ ":status": 200, "content-type": headers["content-type"] ?? "" });
    stream.end(isAgain ? ENDS : BEGINS);
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  stage.onClose(() => server.close());
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}
