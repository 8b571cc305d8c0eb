// Messages of deployments with bytes changed, cut or repeated, in whatever pieces they arrive.

import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { WireFormatError } from "#base/byte-reader";
import {
  COMMAND_TYPES,
  decodeInput,
  decodeNotification,
  encodeCompletion,
  encodeInput,
  NOTIFICATION_TYPES,
} from "#core/model/index";
import {
  decodeAwaitingOn,
  decodeCommand,
  decodeErrorMessage,
  decodeRunProposal,
  decodeSuspension,
  encodeFrame,
  FrameDecoder,
  parseManifest,
} from "#core/service-protocol/index";
import { chunksOf, mangled, RUNS, readOrRefused } from "#fixtures/mangled";
import { restate } from "#fixtures/restate-protocol";

const content = new TextEncoder().encode("content");
const failure = { code: 500, message: "no", metadata: [{ key: "k", value: "v" }] };
const headers = [{ key: "content-type", value: "application/json" }];
const call = { serviceName: "Service", handlerName: "handle", parameter: content, headers };
const future = {
  waitingCompletions: [1, 300],
  waitingSignals: [17],
  waitingNamedSignals: ["go"],
  nestedFutures: [{ waitingCompletions: [2], nestedFutures: [{ waitingSignals: [1] }] }],
};
const bytesOf = (writer: { finish(): Uint8Array }) => new Uint8Array(writer.finish());

const suspension = restate.SuspensionMessage.encode({ awaitingOn: future });
const error = restate.ErrorMessage.encode({ code: 500, message: "no", relatedCommandIndex: 3 });
const proposal = restate.ProposeRunCompletionMessage.encode({ resultCompletionId: 1, failure });
const output = restate.OutputCommandMessage.encode({ failure });
const callCommand = restate.CallCommandMessage.encode({ ...call, resultCompletionId: 2 });
const signal = restate.SendSignalCommandMessage.encode({
  targetInvocationId: "inv_1",
  name: "go",
  failure,
});

const SAMPLES: readonly (readonly [string, Uint8Array, (body: Uint8Array) => unknown])[] = [
  ["Suspension", bytesOf(suspension), (body) => decodeSuspension(7, body, 50)],
  ["Suspension of version 6", bytesOf(suspension), (body) => decodeSuspension(6, body, 50)],
  ["AwaitingOn", bytesOf(suspension), (body) => decodeAwaitingOn(body, 50)],
  ["Error", bytesOf(error), decodeErrorMessage],
  ["ProposeRunCompletion", bytesOf(proposal), decodeRunProposal],
  ["Output", bytesOf(output), (body) => decodeCommand(COMMAND_TYPES.output, body)],
  ["Call", bytesOf(callCommand), (body) => decodeCommand(COMMAND_TYPES.call, body)],
  ["OneWayCall", bytesOf(callCommand), (body) => decodeCommand(COMMAND_TYPES.oneWayCall, body)],
  ["SendSignal", bytesOf(signal), (body) => decodeCommand(COMMAND_TYPES.sendSignal, body)],
  ["Input", encodeInput([["name", "value"]], content), decodeInput],
  [
    "notification",
    encodeCompletion(NOTIFICATION_TYPES.getLazyStateKeys, 4, {
      kind: "state-keys",
      keys: ["a", "b"],
    }),
    decodeNotification,
  ],
];

describe("a mangled message", () => {
  test.each(SAMPLES)("that is a %s is read or refused by type", async (_name, sample, read) => {
    await fc.assert(
      fc.property(mangled([sample]), (body) => {
        readOrRefused(body, [WireFormatError], read);
      }),
      RUNS,
    );
  });

  test("is the same one however the stream was cut", async () => {
    const bodies = SAMPLES.map(([, body]) => encodeFrame(COMMAND_TYPES.output, body));
    const stream = Buffer.concat(bodies);
    await fc.assert(
      fc.property(mangled([stream]), fc.array(fc.nat(9_999), { maxLength: 20 }), (bytes, cuts) => {
        expect(framesOf(chunksOf(bytes, cuts))).toEqual(framesOf([bytes]));
      }),
      RUNS,
    );
  });
});

function framesOf(chunks: readonly Uint8Array[]): unknown[] {
  const decoder = new FrameDecoder(1_000_000);
  const frames: unknown[] = [];
  for (const chunk of chunks) {
    decoder.push(chunk);
    for (let frame = decoder.next(); frame !== undefined; frame = decoder.next()) {
      frames.push(frame);
      if (frame.kind === "oversize") return frames;
    }
    expect(decoder.bufferedBytes).toBeLessThanOrEqual(1_000_000);
  }
  return frames;
}

test("a mangled manifest is read or refused with a reason", async () => {
  const manifest = {
    protocolMode: "BIDI_STREAM",
    minProtocolVersion: 5,
    maxProtocolVersion: 7,
    services: [
      {
        name: "Service",
        ty: "VIRTUAL_OBJECT",
        idempotencyRetention: 9_007_199_254_740_991,
        handlers: [{ name: "handle", input: { jsonSchema: { a: [{ b: [1] }] } } }],
      },
    ],
  };
  const sample = new TextEncoder().encode(JSON.stringify(manifest));
  const type = "application/vnd.restate.endpointmanifest.v3+json";
  expect(parseManifest(type, sample).ok).toBe(true);
  await fc.assert(
    fc.property(mangled([sample]), (body) => {
      readOrRefused(body, [], (bytes) => parseManifest(type, bytes));
    }),
    RUNS,
  );
});
