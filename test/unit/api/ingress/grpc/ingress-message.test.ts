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
