import { vi } from "vitest";
import { local, target } from "#fixtures/partition-commands";
import { HandlerCache } from "#runtime/calls/handler-cache";
import type { PartitionClient, PartitionRequest } from "#runtime/partition/index";
import { Authorizer } from "#security/auth/authorizer";
import { NEVER_EXPIRES_MS, type VerifiedIdentity } from "#security/auth/identity";
import { stub } from "../../../stub.ts";
import { FAKE_CLOCK, FakeLogger, FakeSchema, Harness } from "../support.ts";

const schema = new FakeSchema();
export const handlers = new HandlerCache(() => schema);
export const ID = local("call");
export const PUBLIC = target({ service: "Echo", handler: "echo" });
export const PRIVATE = target({ service: "Priv", handler: "echo" });
export const SIGNED = "stet_signed.1.abc";
export const HIDDEN = "stet_signed.***";

export const successWith = (text: string) => ({ kind: "success", value: Buffer.from(text) });

/** Returns a failure with the text in each of its parts. */
export function failureWith(text: string) {
  return { code: 409, message: text, metadata: [[text, text]], stacktrace: text };
}

export const requestOf = (kind: string, more = {}) =>
  stub<PartitionRequest>({ kind, invocationId: ID, ...more });

/** Returns a client that gives one reply to all requests, and finds one invocation. */
export function clientOf(reply: object, progress?: object) {
  return stub<PartitionClient>({
    request: vi.fn(async () => reply),
    requestByPartitionKey: async () => reply,
    progress: async () => progress,
    localBuckets: () => Uint8Array.of(1),
  });
}

/** Returns an ingress that takes every request as one of this client, by default a backend. */
export function ingressFor(client: object, environment: object = {}) {
  const identity = stub<VerifiedIdentity>({
    name: "shop",
    proof: "token",
    roles: ["caller"],
    expiresAtMs: NEVER_EXPIRES_MS,
    ...client,
  });
  const refusals: string[] = [];
  const authorizer = new Authorizer({
    isProtected: () => true,
    authenticators: [{ identify: () => identity }],
    logger: new FakeLogger(),
    clock: FAKE_CLOCK,
    onRefused: ({ code }) => void refusals.push(code),
  });
  const ingress = new Harness({ environment: { authorizer, ...environment } });
  return { ingress, authorizer, refusals };
}
