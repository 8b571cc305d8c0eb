import { expect, test } from "vitest";
import { ingressMessageCodec } from "#api/ingress/grpc/ingress-message";
import { type FailureMessage, failureMessageOf } from "#api/ingress/grpc/outcome";
import { loadProtobufCodecs } from "#core/messages/message";
import { failureOf } from "#core/model/index";

test("clients can read a failure whose text ends within a character", async () => {
  await loadProtobufCodecs();
  const failures = ingressMessageCodec<FailureMessage>("Failure");

  const told = failures.encode(failureMessageOf(failureOf(500, "no \ud83d")));

  expect(failures.decode(told)).toMatchObject({ code: 500, message: "no \ufffd" });
});
