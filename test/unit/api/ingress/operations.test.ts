import { expect, test } from "vitest";
import { answerRequest } from "#api/ingress/answer-request";
import type { IngressRequest } from "#api/ingress/http/ingress-request";
import { Harness } from "./support.ts";

const GRPC = ["content-type", "application/grpc"];
const INGRESS = "/stet.ingress.v1.Ingress";

test.each([
  ["POST", "/Greeter/greet", "call"],
  ["POST", "/Greeter/greet/send", "call"],
  ["POST", "/restate/call/Greeter/greet", "call"],
  ["POST", "/restate/scope/s/send/Greeter/greet", "call"],
  ["GET", "/restate/invocation/inv_1/output", "output"],
  ["GET", "/restate/invocation/inv_1/status", "status"],
  ["GET", "/restate/workflow/Signup/ada/attach", "attach"],
  ["GET", "/restate/status/inv_1", "status"],
  ["POST", "/restate/a/sign_1/resolve", "complete_awakeable"],
  ["gRPC", "/Greeter/greet", "call"],
  ["gRPC", `${INGRESS}/Send`, "call"],
  ["gRPC", `${INGRESS}/Status`, "status"],
  ["gRPC", `${INGRESS}/CompletePromise`, "complete_promise"],
  ["gRPC", "/grpc.health.v1.Health/Check", "health"],
])("%s %s asks for the operation %s", async (method, path, expected) => {
  let asked: IngressRequest | undefined;
  const harness = new Harness({
    route: (request, environment) => {
      asked = request;
      return answerRequest(request, environment);
    },
  });

  const isGrpc = method === "gRPC";
  await harness.send(isGrpc ? "POST" : method, path, { headers: isGrpc ? GRPC : [] });

  expect(asked?.operation?.name).toBe(expected);
});
