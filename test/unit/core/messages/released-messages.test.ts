// Method: the first release read and wrote some messages with codecs of its own, which stand here
// as it had them. Its nodes, and handlers and programs built with it, have to understand today's.
import * as fc from "fast-check";
import { beforeAll, expect, test } from "vitest";
import { decodeUnprefixed, encodeUnprefixed } from "#base/unprefixed-codec";
import {
  bool,
  bytes,
  type Codec,
  field,
  message,
  optional,
  repeated,
  string,
  uint,
} from "#base/wire-codec";
import { loadProtobufCodecs, protoCodecOf } from "#core/messages/message";

beforeAll(loadProtobufCodecs);

const header = message({ name: field(1, string), value: field(2, string) });
const part = message({
  head: optional(
    1,
    message({
      method: optional(1, string),
      path: optional(2, string),
      status: optional(3, uint),
      headers: repeated(4, header),
    }),
  ),
  data: optional(2, bytes),
  isEnd: optional(3, bool),
  piece: optional(4, uint),
});
const node = message({ nodeId: field(1, uint), ingress: field(2, string) });
const nodes = message({
  cluster: field(1, string),
  nodeId: field(2, uint),
  nodes: repeated(3, node),
});
const target = {
  service: field(1, string),
  handler: field(2, string),
  key: optional(3, string),
  scope: optional(4, string),
};
const call = message({
  target: field(1, message(target)),
  input: optional(2, message({ data: field(2, bytes) })),
  idempotencyKey: optional(3, string),
  limitKey: optional(4, string),
});
const record = message({ offset: field(1, uint), call: field(2, call) });
const request = message({ producer: optional(1, string), record: optional(2, record) });
const refusal = message({
  offset: field(1, uint),
  code: field(2, string),
  message: field(3, string),
});
const progress = message({ committedOffset: optional(1, uint), refused: repeated(2, refusal) });
const defaults = {
  scope: optional(2, string),
  limitKey: optional(3, string),
  service: optional(4, string),
  handler: optional(5, string),
  key: optional(6, string),
};
const restateRequest = message({
  start: optional(1, message({ producerId: optional(1, string) })),
  defaults: optional(2, message(defaults)),
  invocation: optional(3, bytes),
});
const invocation = message({
  offset: optional(1, uint),
  ...defaults,
  idempotencyKey: optional(7, string),
  payload: optional(13, bytes),
});
const problem = {
  offset: optional(1, uint),
  kind: optional(2, uint),
  message: optional(3, string),
};
const restateResponse = message({
  lastCommitted: optional(1, uint),
  ack: optional(2, message({ incrementBytes: optional(1, uint) })),
  error: optional(3, message(problem)),
});

const text = fc.string({ unit: "grapheme", maxLength: 80 });
const data = fc.uint8Array({ maxLength: 300 });
const small = fc.nat();
const large = fc.maxSafeNat();
const some = (fields: Readonly<Record<string, fc.Arbitrary<unknown>>>, always: string[] = []) =>
  fc.record(fields, { requiredKeys: always });
const names = { scope: text, limitKey: text, service: text, handler: text, key: text };

const MESSAGES: readonly (readonly [string, unknown, fc.Arbitrary<object>])[] = [
  [
    "stet.deployment.v1.Part",
    part,
    some({
      head: some(
        {
          method: text,
          path: text,
          status: small,
          headers: fc.array(fc.record({ name: text, value: text }), { minLength: 1 }),
        },
        ["headers"],
      ),
      data,
      isEnd: fc.boolean(),
      piece: small,
    }),
  ],
  [
    "stet.deployment.v1.Nodes",
    nodes,
    fc.record({
      cluster: text,
      nodeId: small,
      nodes: fc.array(fc.record({ nodeId: small, ingress: text }), { minLength: 1 }),
    }),
  ],
  [
    "stet.ingress.v1.IngestRequest",
    request,
    some({
      producer: text,
      record: fc.record({
        offset: large,
        call: some(
          {
            target: some({ service: text, handler: text, key: text, scope: text }, [
              "service",
              "handler",
            ]),
            input: fc.record({ data }),
            idempotencyKey: text,
            limitKey: text,
          },
          ["target"],
        ),
      }),
    }),
  ],
  [
    "stet.ingress.v1.IngestResponse",
    progress,
    some({
      committedOffset: large,
      refused: fc.array(fc.record({ offset: large, code: text, message: text }), { minLength: 1 }),
    }),
  ],
  [
    "dev.restate.ingress.ingestion.v1.IngestRequest",
    restateRequest,
    some({ start: some({ producerId: text }), defaults: some(names), invocation: data }),
  ],
  [
    "dev.restate.ingress.ingestion.v1.Invocation",
    invocation,
    some({ offset: large, ...names, idempotencyKey: text, payload: data }),
  ],
  [
    "dev.restate.ingress.ingestion.v1.IngestResponse",
    restateResponse,
    some({
      lastCommitted: large,
      ack: some({ incrementBytes: large }),
      error: some({ offset: large, kind: small, message: text }),
    }),
  ],
];

test.each(MESSAGES)("%s means the same to the first release", async (name, codec, messages) => {
  const released = codec as Codec<object>;
  const today = protoCodecOf<object>(name);

  const check = fc.property(messages, (value) => {
    const written = encodeUnprefixed(released, { refused: [], ...value });
    expect(today.decode(written)).toEqual(value);
    expect(decodeUnprefixed(released, today.encode(value))).toEqual(
      decodeUnprefixed(released, written),
    );
  });

  await fc.assert(check, { seed: 610_430, numRuns: 200 });
});
