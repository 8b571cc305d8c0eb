// Which failed attempts a limit does not charge. Method: real transports over a hand-driven peer.
import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { setImmediate as turn } from "node:timers/promises";
import { expect, onTestFinished, test } from "vitest";
import { TurnTime } from "#fixtures/turn-time";
import { CredentialsError } from "#platform/aws/index";
import { createTransport } from "#runtime/invoker/transport/create-transport";
import { GrpcTransport } from "#runtime/invoker/transport/grpc/grpc-transport";
import { LambdaTransport } from "#runtime/invoker/transport/lambda/lambda-transport";
import { type Transport, TransportError } from "#runtime/invoker/transport/transport";
import { FakeNode, type FakeStream } from "./fake-node.ts";

type Answer = (stream: FakeStream) => void;

const head =
  (status: number, headers: Record<string, string> = {}): Answer =>
  (stream) => {
    stream.head(status, headers);
    stream.end();
  };
const refusal = (status: number, name: string) => head(status, { "x-amzn-errortype": name });
const failure =
  (code: TransportError["code"], retrySafe = false): Answer =>
  (stream) =>
    stream.failWith(new TransportError(code, code, { retrySafe }));

/** Runs one attempt under a budget, and returns the events with which it ends. */
async function attempt(wrap: (peer: Transport) => Transport, answer?: Answer, maxAttempts = 9) {
  const peer = new FakeNode();
  const transport = wrap(peer.transport);
  onTestFinished(() => transport.close());
  const node = new FakeNode({ transports: () => transport });
  node.schema.addDeployment({ protocolMode: "request-response" });
  const retryPolicy = { ...node.schema.options.retryPolicy, maxAttempts };
  node.schema.options = { ...node.schema.options, retryPolicy };
  const granted = { index: 1, atMs: node.nowMs, owesReport: true, backOffOn: [] };
  node.invoker.grantLimits(node.invoke(), 1, { ...granted, askNumber: undefined });
  while (node.reports.length === 0) {
    await turn();
    for (const stream of peer.streams.splice(0)) answer?.(stream);
  }
  return node.events;
}

async function isFree(...given: Parameters<typeof attempt>) {
  const last = (await attempt(...given)).at(-1);
  return last?.kind === "fail-attempt" ? last.limits?.neverStarted : last;
}

function lambda(peer: Transport, hasCredentials = true): Transport {
  const time = new TurnTime();
  onTestFinished(() => time.stop());
  const get = async () => {
    if (!hasCredentials) throw new CredentialsError("there are none");
    return { accessKeyId: "id", secretAccessKey: "key", sessionToken: undefined };
  };
  return new LambdaTransport({
    ...{ arn: "arn:aws:lambda:eu-west-1:123456789012:function:Narrow:1", region: "eu-west-1" },
    ...{ endpoint: "http://127.0.0.1:1", connect: () => peer, compressFromBytes: undefined },
    ...{ clock: time, scheduler: time, jitter: () => 0 },
    credentials: () => ({ get, forget: () => undefined }),
  });
}

test.each([
  ["a throttle", refusal(429, "TooManyRequestsException"), true],
  ["a lack of permission", refusal(403, "AccessDeniedException"), true],
  ["a missing function", refusal(404, "ResourceNotFoundException"), true],
  ["a function that is being updated", refusal(409, "ResourceConflictException"), true],
  ["a request that is too large", refusal(413, "RequestTooLargeException"), true],
  ["no connection", failure("CONNECT_FAILED", true), true],
  ["an error of the service", refusal(500, "ServiceException"), false],
  ["a proxy that has given up", head(408), false],
  ["a crash of the function", head(200, { "x-amz-function-error": "Unhandled" }), false],
  ["a result that cannot be read", head(200), false],
  ["a lost connection", failure("CONNECTION_LOST"), false],
])("on Lambda, %s", async (_, answer, expected) => {
  expect(await isFree(lambda, answer)).toBe(expected);
});

test("on Lambda, missing credentials", async () => {
  expect(await isFree((peer) => lambda(peer, false))).toBe(true);
});

test.each([
  [
    "a refused stream, as also of a process that has dialled in",
    failure("STREAM_REFUSED", true),
    true,
  ],
  ["a timeout of connecting", failure("CONNECT_TIMEOUT", true), true],
  ["a full queue", failure("QUEUE_FULL"), true],
  ["a forbidden address", failure("ADDRESS_FORBIDDEN"), true],
  ["429", head(429), true],
  ["404", head(404), true],
  ["503", head(503), false],
  ["a reset stream", failure("STREAM_RESET"), false],
  ["a kept connection that may have closed before", failure("CONNECTION_LOST", true), false],
])("over HTTP, %s", async (_, answer, expected) => {
  expect(await isFree((peer) => peer, answer)).toBe(expected);
});

test.each([
  ["12", true],
  ["16", true],
  ["13", false],
  ["14", false],
])("over gRPC, the status %s", async (status, expected) => {
  const answer = head(200, { "grpc-status": status });
  expect(await isFree((peer) => new GrpcTransport(peer), answer)).toBe(expected);
});

test.each([
  ["h2", "is closed", true],
  ["http1", "is closed", true],
  ["http1", "takes the request and answers with no HTTP", false],
] as const)("over %s, a port that %s", async (protocol, _, isClosed) => {
  const server = createServer((socket) => socket.once("data", () => socket.end("hello\n")));
  await once(server.listen(0, "127.0.0.1"), "listening");
  const uri = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  if (isClosed) await once(server.close(), "close");
  else onTestFinished(() => void server.close());

  expect(await isFree(() => createTransport({ uri, protocol }))).toBe(isClosed);
});

test("the last attempt tells its limits too", async () => {
  expect(await attempt((peer) => peer, head(429), 1)).toMatchObject([
    { kind: "fail-attempt", limits: { neverStarted: true } },
    { kind: expect.stringMatching(/^(pause|fail)$/) },
  ]);
});

test.each([
  ["an SDK's response that just ends", head(200), true],
  ["a placeholder page", head(200, { "content-type": "text/html" }), undefined],
  ["a proxy's error", head(502), undefined],
])("the journal may lack a step after %s: %s", async (_, answer, expected) => {
  const last = (await attempt((peer) => peer, answer)).at(-1);

  expect(last?.kind === "fail-attempt" ? last.limits?.mayLackSteps : last).toBe(expected);
});
