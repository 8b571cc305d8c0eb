// What nodes send each other arrives as it was sent; answers say who may lead instead.
import { describe, expect, test } from "vitest";
import { decode, encode } from "#base/wire-codec";
import { ServerError } from "#core/errors/index";
import { partitionReplyCodec } from "#core/records/reply-codec";
import { EVERY_ROW } from "#fixtures/imported-rows";
import { bytes, DEPLOYMENT, local, request, schedule } from "#fixtures/partition-commands";
import { appendOf, batchOf } from "#fixtures/stream-commands";
import type { InvocationAttemptStatus } from "#runtime/invoker/index";
import type { PartitionReply, PartitionRequest } from "#runtime/partition/index";
import { ATTEMPTS_QUERY } from "#runtime/partition/inspection/leader-queries";
import { ROWS_QUERY } from "#runtime/partition/inspection/rows-query";
import {
  decodeLeaderResponse,
  encodeLeaderRefusal,
  encodeLeaderResponse,
  encodeNotLeader,
  forwardedRequestCodec,
} from "#runtime/partition/routing/call-codec";

const invocationId = local("invocation");
const PROMISE = {
  invocationId,
  instance: { service: "Flow", key: "k", scope: undefined },
  promise: "approved",
};
const REQUESTS: Readonly<Record<PartitionRequest["kind"], PartitionRequest>> = {
  ingest: {
    kind: "ingest",
    ...{ subscriptionId: "sub_1", epoch: 2, stream: "3", generation: 4, floor: 1, landmark: "l" },
    calls: [{ offset: 2 ** 52, request: request(invocationId) }],
  },
  "list-producers": {
    kind: "list-producers",
    epoch: 2,
    producers: [{ subscriptionId: "sub_1", epoch: 1 }],
  },
  "append-invocation": {
    kind: "append-invocation",
    request: request(invocationId, { idempotencyKey: "key", executionTimeMs: 7, limitKey: "a/b" }),
    mode: "send",
    fresh: true,
    isRestricted: true,
  },
  "configure-changes": {
    kind: "configure-changes",
    revision: 7,
    settings: { feedId: 3, only: { services: ["Cart"] }, retentionMs: 5, bytesMax: 6 },
  },
  "move-change-sink": {
    kind: "move-change-sink",
    feedId: 3,
    from: { name: "s3://b", position: { number: 1, mark: 2 }, plannedUpTo: 9 },
    to: { name: "s3://b", position: { number: 9, mark: 4 }, plannedUpTo: undefined },
  },
  "append-audit": {
    kind: "append-audit",
    source: { nodeId: 2, run: "run", batch: 3 },
    begun: [{ id: 4, text: '"operation":"begun"' }],
    entries: [
      { begunId: 4, text: '"operation":"ended"' },
      { begunId: undefined, text: '"operation":"read"' },
    ],
    keepFromMs: 5,
    bytesMax: 6,
  },
  "attempt-event": {
    kind: "attempt-event",
    invocationId,
    token: 7,
    events: [{ kind: "started", upTo: 3 }],
    leadership: 5,
    sequence: 9,
  },
  "import-rows": { kind: "import-rows", rows: EVERY_ROW },
  "write-streams": { kind: "write-streams", ...batchOf([appendOf(["a"], { order: "1" })], 7) },
  "attach-invocation": { kind: "attach-invocation", invocationId, isRestricted: true },
  "get-invocation-output": { kind: "get-invocation-output", invocationId },
  "append-signal": {
    kind: "append-signal",
    invocationId,
    signal: 17,
    ifOpen: true,
    checkedLength: 4,
    result: { kind: "success", value: bytes("value") },
  },
  "cancel-invocation": { kind: "cancel-invocation", invocationId },
  "kill-invocation": { kind: "kill-invocation", invocationId },
  "pause-invocation": { kind: "pause-invocation", invocationId },
  "resume-invocation": {
    kind: "resume-invocation",
    invocationId,
    deployment: { kind: "id", id: DEPLOYMENT },
  },
  "restart-invocation": {
    kind: "restart-invocation",
    invocationId,
    from: 3,
    keepsKey: true,
    once: true,
    input: Uint8Array.of(1),
    given: { index: 3, result: { kind: "success", value: Uint8Array.of(2) } },
    deployment: { kind: "latest" },
  },
  "purge-invocation": { kind: "purge-invocation", invocationId },
  "purge-journal": { kind: "purge-journal", invocationId },
  "patch-state": {
    kind: "patch-state",
    service: "Object",
    key: "k",
    scope: undefined,
    expectedVersion: "12",
    state: [["a", bytes("1")]],
  },
  "put-schedule": {
    kind: "put-schedule",
    definition: schedule("report"),
    expected: 4,
    afterMs: 1_800_000_000_000,
  },
  "change-schedule": {
    kind: "change-schedule",
    scheduleId: invocationId,
    change: { kind: "backfill", startMs: 1, endMs: 2, everyMs: 3 },
  },
  "change-level": {
    kind: "change-level",
    path: "model/acme",
    change: { kind: "give-back", amount: { unit: "tokens", count: 10 ** 15 } },
    idempotencyKey: "once",
  },
  "peek-promise": { kind: "peek-promise", ...PROMISE },
  "complete-promise": {
    kind: "complete-promise",
    ifOpen: true,
    checkedLength: 4,
    ...PROMISE,
    result: { kind: "success", value: bytes("yes") },
  },
};
const failure = { code: 500, message: "no", metadata: [["k", "v"]] as const, stacktrace: "at x" };
const REPLIES: Readonly<Record<PartitionReply["kind"], PartitionReply>> = {
  ingested: {
    kind: "ingested",
    takenCount: 1,
    highestOffset: 0,
    resumeOffset: 1,
    landmark: "l",
    streams: [],
  },
  "streams-written": {
    kind: "streams-written",
    outcomes: [
      {
        kind: "done",
        isNew: true,
        end: { position: 1, hash: 2 ** 51 },
        isClosed: false,
        draft: "7",
      },
      { kind: "refused", code: "STREAM_PRODUCER_GAP", message: "no", expected: 0 },
    ],
  },
  fenced: { kind: "fenced" },
  result: {
    kind: "result",
    invocationId,
    target: request(invocationId).target,
    result: { kind: "failure", failure },
    expiresAtMs: 9,
  },
  submitted: {
    kind: "submitted",
    invocationId,
    executionTimeMs: undefined,
    status: "previously-accepted",
  },
  "not-found": { kind: "not-found" },
  "not-completed": { kind: "not-completed" },
  done: { kind: "done" },
  accepted: { kind: "accepted" },
  "already-completed": { kind: "already-completed" },
  "not-completed-yet": { kind: "not-completed-yet" },
  restarted: { kind: "restarted", newInvocationId: local("new") },
  refused: {
    kind: "refused",
    reason: {
      kind: "protocol-version-unsupported",
      version: 5,
      deploymentId: DEPLOYMENT,
      range: "[6, 7]",
    },
  },
  "level-changed": {
    kind: "level-changed",
    budgets: [{ unit: "tokens", count: 9, per: "month", given: 5, spent: 0 }],
  },
  "level-unchanged": { kind: "level-unchanged", reason: "nothing-spent" },
  "schedule-refused": { kind: "schedule-refused", reason: "busy" },
  "state-changed": { kind: "state-changed" },
};
const ATTEMPT: InvocationAttemptStatus = {
  phase: "backing-off",
  retryCount: 3,
  lastStartAtMs: 1,
  nextRetryAtMs: undefined,
  lastAttemptDeploymentId: DEPLOYMENT,
  lastAttemptServer: "sdk/1",
  lastFailure: {
    failure,
    documentedCode: "RT0001",
    relatedCommandIndex: 2,
    relatedCommandName: undefined,
    relatedCommandType: undefined,
  },
  lastAwaitingOn: undefined,
};

describe("between nodes", () => {
  test.each(Object.values(REQUESTS))("a request for $kind arrives as it was sent", (asked) => {
    for (const deduplicationId of [undefined, "id"]) {
      const forwarded = { partitionId: 3, deduplicationId, request: asked };
      const payload = encode(forwardedRequestCodec, forwarded);
      expect(decode(forwardedRequestCodec, payload)).toEqual(forwarded);
    }
  });

  test.each(Object.values(REPLIES))("the reply $kind arrives as it was sent", (reply) => {
    const answer = encodeLeaderResponse(partitionReplyCodec, reply);
    expect(decodeLeaderResponse(partitionReplyCodec, answer, 3)).toEqual({ value: reply });
  });

  test("rows and attempts arrive as they were sent", () => {
    const page = { rows: [{ key: bytes("k"), value: new Uint8Array(0) }], isLast: true, node: 2 };
    expect(decode(ROWS_QUERY.answer, encode(ROWS_QUERY.answer, page))).toEqual(page);
    const attempts = { attempts: [{ attempt: undefined }, { attempt: ATTEMPT }] };
    expect(decode(ATTEMPTS_QUERY.answer, encode(ATTEMPTS_QUERY.answer, attempts))).toEqual(
      attempts,
    );
  });

  test("an answer tells who may lead", () => {
    for (const leaderNode of [undefined, 2]) {
      const answer = encodeNotLeader({ leaderNode });
      expect(decodeLeaderResponse(partitionReplyCodec, answer, 3)).toEqual({
        notLeader: { leaderNode },
      });
    }
  });

  test("a refusal is an error with its code at the caller", () => {
    const overloaded = new ServerError("PARTITION_OVERLOADED", "Full", {
      details: { partitionId: 9 },
    });
    expect(() =>
      decodeLeaderResponse(partitionReplyCodec, encodeLeaderRefusal(overloaded), 3),
    ).toThrowError(
      expect.objectContaining({ code: "PARTITION_OVERLOADED", details: { partitionId: 3 } }),
    );
    const other = new ServerError("INVOCATION_NOT_FOUND", "Gone", { details: { invocationId } });
    expect(() =>
      decodeLeaderResponse(partitionReplyCodec, encodeLeaderRefusal(other), 3),
    ).toThrowError(expect.objectContaining({ code: "INTERNAL" }));
  });
});
