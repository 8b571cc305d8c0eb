// Answers of calls that leave nothing in the tables are kept for a while, within bounds.
import { describe, expect, test } from "vitest";
import { systemScheduler } from "#async/timers";
import { bytes, KEPT, local, NOT_KEPT, request } from "#fixtures/partition-commands";
import type { PartitionReply, PartitionRequest } from "#runtime/partition/index";
import { ReplyCache } from "#runtime/partition/routing/reply-cache";

const id = local("called");

function call(retention = NOT_KEPT, mode: "call" | "send" = "call"): PartitionRequest {
  return { kind: "append-invocation", request: request(id, { retention }), mode, fresh: true };
}

function resultOf(length: number): PartitionReply {
  const result = { kind: "success", value: bytes("x".repeat(length)) } as const;
  return { kind: "result", invocationId: id, target: undefined, result, expiresAtMs: undefined };
}

function answersAt(monotonicMs: () => number): ReplyCache {
  return new ReplyCache({ clock: { nowMs: () => 0, monotonicMs }, scheduler: systemScheduler });
}

describe("answers of calls", () => {
  test("are kept for 45 seconds", () => {
    let nowMs = 0;
    const answers = answersAt(() => nowMs);
    answers.keep("first", resultOf(1));
    nowMs = 44_999;
    answers.keep("second", resultOf(1));
    expect(answers.find("first")).toBeDefined();
    nowMs = 45_001;
    answers.keep("third", resultOf(1));

    expect([answers.find("first"), answers.find("second")]).toEqual([undefined, expect.anything()]);
  });

  test("are bounded in number and in bytes", () => {
    const answers = answersAt(() => 0);
    const kept = (count: number) =>
      Array.from({ length: count }, (_, i) => answers.find(`${i}`)).filter(Boolean).length;
    for (let i = 0; i < 5_000; i++) answers.keep(`${i}`, resultOf(1));
    expect(kept(5_000)).toBe(4_096);

    for (let i = 0; i < 20; i++) answers.keep(`${i}`, resultOf(1024 * 1024));

    expect(kept(5_000)).toBe(7);
    expect(answers.find("19")).toBeDefined();
  });

  test("leave in the order of their latest reply, and own their memory", () => {
    const answers = answersAt(() => 0);
    for (const name of ["a", "b", "c", "b", "b", "a"]) answers.keep(name, resultOf(1));
    const left = () => ["a", "b", "c"].filter((name) => answers.find(name) !== undefined);
    for (let i = 0; i < 4_094; i++) answers.keep(`${i}`, resultOf(1));
    expect(left()).toEqual(["a", "b"]);

    const response = answers.keep("last", resultOf(1));

    expect(left()).toEqual(["a"]);
    expect(answers.find("last")).toBe(response);
    expect(response.buffer.byteLength).toBe(response.length);
  });

  test("are kept only where the tables keep nothing", () => {
    const answers = answersAt(() => 0);

    expect(answers.nameOf(call(), undefined)).toBeDefined();
    expect(answers.nameOf(call(), "one")).not.toBe(answers.nameOf(call(), "other"));
    expect(answers.nameOf(call(KEPT), undefined)).toBeUndefined();
    expect(answers.nameOf(call(NOT_KEPT, "send"), undefined)).toBeUndefined();
    const attach = { kind: "attach-invocation", invocationId: id } as const;
    expect(answers.nameOf(attach, undefined)).toBeUndefined();
  });
});
