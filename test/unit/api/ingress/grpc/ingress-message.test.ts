import { beforeAll, expect, test } from "vitest";
import { ingressMessageCodec } from "#api/ingress/grpc/ingress-message";
import { loadProtobufCodecs } from "#core/messages/message";

beforeAll(loadProtobufCodecs);

const target = ingressMessageCodec<{ service: string; key: string }>("Target");

test("what is absent is missing, and what may be empty stays", () => {
  const sent = target.encode({ service: "Greeter", key: "" });

  expect(target.decode(sent)).toEqual({ service: "Greeter", key: "" });
  expect(target.decode(new Uint8Array())).toEqual({});
});

test("what a client sends stays, also where others leave out an empty text or a zero", () => {
  const run = ingressMessageCodec<{ workflow: string; key: string }>("WorkflowRun");
  const record = ingressMessageCodec<{ offset: number }>("Record");

  expect(run.decode(Buffer.from("0a04466c6f771200", "hex"))).toEqual({ workflow: "Flow", key: "" });
  expect(record.decode(Buffer.from("0800", "hex"))).toEqual({ offset: 0 });
});

test.each([
  ["a text that is not UTF-8", "0a02fffe"],
  ["a message that ends early", "0a05"],
])("%s is refused", (_, hex) => {
  expect(() => target.decode(Buffer.from(hex, "hex"))).toThrow(
    expect.objectContaining({ code: "INVALID_ARGUMENT" }),
  );
});

const emptyFields = (count: number) => Buffer.alloc(2 * count, Uint8Array.of(0x0a, 0));

test("a message may have 50,000 fields, and no more", () => {
  expect(target.decode(emptyFields(50_000))).toEqual({ service: "" });
  expect(() => target.decode(emptyFields(50_001))).toThrow("more than 50000 fields");
});

test("the fields of a nested message count too", () => {
  const call = ingressMessageCodec<{ target: object }>("CallRequest");
  // The first field is the target, and has 100,000 bytes.
  const sent = Buffer.concat([Buffer.from("0aa08d06", "hex"), emptyFields(50_000)]);

  expect(() => call.decode(sent)).toThrow(expect.objectContaining({ code: "INVALID_ARGUMENT" }));
  expect(() => call.decode(sent)).toThrow("more than 50000 fields");
});

test("a long text is one field", () => {
  const key = "k".repeat(500_000);

  expect(target.decode(target.encode({ key }))).toEqual({ key });
});
