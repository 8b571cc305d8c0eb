import { expect, test, vi } from "vitest";
import { GrpcStatusError, GrpcTransport } from "#runtime/invoker/transport/grpc/grpc-transport";
import type {
  RequestStream,
  StreamHandlers,
  Transport,
  TransportError,
} from "#runtime/invoker/transport/transport";
import { FakeNode } from "../fake-node.ts";

/** Fails a request with a status and returns what the caller hears. */
function failWith(message: string): string | undefined {
  let answering: StreamHandlers | undefined;
  const inner = {
    open: (_request: unknown, handlers: StreamHandlers) => {
      answering = handlers;
      return {} as RequestStream;
    },
  } as unknown as Transport;
  let heard: TransportError | undefined;
  new GrpcTransport(inner).open(
    { method: "POST", path: "/invoke/S/h", headers: [] },
    {
      onHead: () => {},
      onData: () => {},
      onEnd: () => {},
      onError: (error) => {
        heard = error;
      },
    },
  );
  const status = new Map([
    ["content-type", "application/grpc"],
    ["grpc-status", "2"],
    ["grpc-message", message],
  ]);
  answering?.onHead(200, status);
  answering?.onEnd();
  return heard?.message;
}

test("the message of a status is shown as text", () => {
  expect(failWith("no%20such%20f%C3%A4hre")).toMatch(/status 2: no such fähre$/);
  expect(failWith("100% of it")).toMatch(/status 2: 100% of it$/);
});

test.each([
  ["7", true, { isDenied: true, retrySafe: true }],
  ["16", false, { isDenied: true, retrySafe: false }],
  ["12", true, { isDenied: false, retrySafe: true }],
  ["2", true, { isDenied: false, retrySafe: false }],
])("the status %s (in the head: %s) means %j", (status, isHead, expected) => {
  expect(new GrpcStatusError(status, "", isHead)).toMatchObject(expected);
});

test("patience, guards, outcomes and a worker's leaving pass through", () => {
  const peer = new FakeNode();
  const handlers = { onHead() {}, onData() {}, onEnd() {}, onError() {}, onLeaving: vi.fn() };
  const options = { isPatient: true, whenSendable: () => undefined };
  const request = { method: "POST", path: "/", headers: [], ...options } as const;

  new GrpcTransport(peer.transport).open(request, handlers).noteOutcome?.("broken");
  peer.stream.leave();

  expect(peer.stream).toMatchObject({ request: options, outcomes: ["broken"] });
  expect(handlers.onLeaving).toHaveBeenCalledOnce();
});
