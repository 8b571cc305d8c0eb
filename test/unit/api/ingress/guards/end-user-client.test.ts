import { describe, expect, test, vi } from "vitest";
import { endUserClient } from "#api/ingress/guards/end-user-client";
import { workflowTarget } from "#fixtures/partition-commands";
import { clientOf, failureWith, handlers, ID, PUBLIC, requestOf, successWith } from "./support.ts";

const OWN = { target: PUBLIC, idempotencyKey: "ada:1" };
const QUERY = { invocationId: ID, known: undefined };
const runOf = (key: string, handler = "run") => ({ target: { ...workflowTarget(key), handler } });

function open(progress: object | undefined, reply: object = { kind: "done" }) {
  const onOutside = vi.fn();
  const context = { handlers, limits: { keys: ["k", ""] }, onOutside };
  const user = { keyPrefix: "ada:", header: "ada" };
  return { client: endUserClient(clientOf(reply, progress), user, context), onOutside };
}

describe.each(["attach-invocation", "get-invocation-output", "cancel-invocation"])("%s", (kind) => {
  test.each([
    ["the user's call", "done", OWN],
    ["a public workflow", "done", runOf("k")],
    ["no call", "not-found", undefined],
    ["another user's call", "ROLE_INSUFFICIENT", { ...OWN, idempotencyKey: "bob:ada:" }],
    ["a call without a key", "ROLE_INSUFFICIENT", { target: PUBLIC }],
    ["a workflow that is not public", "ROLE_INSUFFICIENT", runOf("k", "gone")],
    ["the workflow with the empty key", "ROLE_INSUFFICIENT", runOf("")],
  ])("about %s gives %s", async (_, expected, progress) => {
    const { client, onOutside } = open(progress);

    const outcome = await client.request(ID, requestOf(kind)).then(
      (it) => it.kind,
      (it) => it.code,
    );

    expect(outcome).toBe(expected);
    expect(onOutside).toHaveBeenCalledTimes(expected === "ROLE_INSUFFICIENT" ? 1 : 0);
  });
});

test("all other requests are refused, also about the user's own call", async () => {
  const { client } = open(OWN);

  await expect(client.request(ID, requestOf("append-signal"))).rejects.toThrow("own calls");
  await expect(client.requestByPartitionKey(0n, requestOf("peek-promise"))).rejects.toThrow("own");
});

const failure = failureWith("text");
const shown = { ...failure, stacktrace: undefined };

test.each([
  [successWith("a"), successWith("a")],
  [
    { kind: "failure", failure },
    { kind: "failure", failure: shown },
  ],
])("a result comes without a stack trace (%#)", async (result, expected) => {
  const { client } = open({ ...OWN, result }, { kind: "result", result });

  expect(await client.request(ID, requestOf("append-invocation"))).toEqual({
    kind: "result",
    result: expected,
  });
  expect(await client.progress(QUERY)).toEqual({ ...OWN, entries: [], result: expected });
});

test.each([
  ["completed", shown],
  ["backing-off", { code: 500, message: "The latest attempt has failed" }],
])("a call that is %s shows no steps, and only a final error", async (state, expected) => {
  const { client } = open({ ...OWN, state, failure, entries: [{}] });

  expect(await client.progress(QUERY)).toEqual({ ...OWN, state, entries: [], failure: expected });
});
