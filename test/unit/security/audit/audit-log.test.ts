import { describe, expect, test } from "vitest";
import type { ScheduledCall } from "#base/clock";
import { NOOP_CONDITIONS } from "#base/conditions";
import type { OperationAccess } from "#base/operation";
import type { AuditRow } from "#core/api-types/audit";
import type { AuditBatch } from "#core/state-machine/index";
import { AuditLog } from "#security/audit/audit-log";
import { FakeLogger } from "../../api/ingress/support.ts";

const MINUTE_MS = 60_000;

/** A node whose clock moves only when it is told to, with a partition that may take nothing. */
class Stage {
  nowMs = 0;
  isOn = true;
  isOpen = true;
  readonly entries: Partial<AuditRow>[] = [];
  readonly begun: string[] = [];
  readonly ended: number[] = [];
  readonly batches: number[] = [];
  readonly warnings: string[] = [];
  readonly #timers = new Set<{ readonly dueMs: number; readonly run: () => void }>();
  readonly log: AuditLog;

  constructor() {
    const clock = { nowMs: () => this.nowMs, monotonicMs: () => this.nowMs };
    const warn = (text: string) => this.warnings.push(text);
    this.log = new AuditLog({
      clock,
      scheduler: { after: (delayMs, run) => this.#after(delayMs, run) },
      logger: Object.assign(new FakeLogger(), { warn }),
      conditions: NOOP_CONDITIONS,
      nodeId: 1,
      run: "run",
      retentionMs: 90 * 24 * 60 * MINUTE_MS,
      bytesMax: 1_000_000,
      isOn: () => this.isOn,
      needsMaintenance: () => false,
      submit: async (batch) => this.#take(batch),
    });
  }

  #after(delayMs: number, run: () => void): ScheduledCall {
    const timer = { dueMs: this.nowMs + delayMs, run };
    this.#timers.add(timer);
    return { cancel: () => void this.#timers.delete(timer) };
  }

  #take({ source, begun, entries }: AuditBatch): void {
    if (!this.isOpen) throw new Error("There is no leader");
    this.batches.push(source.batch);
    this.begun.push(...begun.map(({ text }) => JSON.parse(`{${text}}`).operation));
    this.ended.push(...entries.flatMap(({ begunId }) => begunId ?? []));
    this.entries.push(...entries.map(({ text }) => JSON.parse(`{${text}}`)));
  }

  /** Lets time pass, timer by timer. */
  async pass(ms: number): Promise<void> {
    const endMs = this.nowMs + ms;
    for (;;) {
      await settle();
      const [next] = [...this.#timers].sort((left, right) => left.dueMs - right.dueMs);
      if (next === undefined || next.dueMs > endMs) break;
      this.nowMs = next.dueMs;
      this.#timers.delete(next);
      next.run();
    }
    this.nowMs = endMs;
  }

  ask(
    access: OperationAccess,
    name: string,
    work = async () => "answer",
    port: "admin" | "ingress" = "admin",
  ): Promise<string> {
    const operation = { port, name, access } as const;
    const event = { operation, identity: undefined, address: "10.0.0.1", target: undefined };
    return this.log.record(event, work, (outcome) =>
      "error" in outcome ? { error: (outcome.error as Error).message } : {},
    );
  }

  refuse(name: string, remoteAddress = "10.0.0.1"): void {
    const connection = { port: "admin", localPort: 1, remoteAddress } as const;
    const facts = { port: "admin", access: "change", subject: "state", text: "" } as const;
    const operation = { ...facts, name };
    const credentials = { headers: {}, connection };
    this.log.refuse({ operation, credentials, identity: undefined, code: "UNAUTHENTICATED" });
  }
}

function settle(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve));
}

describe("a change", () => {
  test("begins when the log knows of it, and is answered with its entry there", async () => {
    const stage = new Stage();
    const seen: unknown[] = [];
    const answer = await stage.ask("change", "kill", async () => {
      seen.push([...stage.begun], stage.entries.length);
      return "killed";
    });

    expect(answer).toBe("killed");
    expect(seen).toEqual([["kill"], 0]);
    expect(stage.entries).toMatchObject([{ operation: "kill", result: "done" }]);
  });

  test("has one entry if it is a call that takes long, and is not kept until its end", async () => {
    const stage = new Stage();
    const { promise, resolve } = Promise.withResolvers<string>();
    const answer = stage.ask("change", "call", () => promise, "ingress");
    await stage.pass(2 * MINUTE_MS);
    expect(stage.entries).toMatchObject([{ operation: "call", result: "unknown" }]);
    expect(stage.ended).toEqual([1]);

    resolve("late");

    expect(await answer).toBe("late");
    await stage.pass(MINUTE_MS);
    expect(stage.entries).toHaveLength(1);
  });

  test("that fails is on record with its error", async () => {
    const stage = new Stage();
    const fail = () => Promise.reject(new Error("NOT_FOUND"));
    await expect(stage.ask("change", "kill", fail)).rejects.toThrow("NOT_FOUND");

    expect(stage.entries).toMatchObject([{ result: "failed", error: "NOT_FOUND" }]);
  });

  test("is possible without a leader of the log, which gets its entry later", async () => {
    const stage = new Stage();
    await stage.pass(0);
    stage.isOpen = false;
    const first = stage.ask("change", "recover");
    await stage.pass(3_000);
    expect(await first).toBe("answer");
    // Others do not wait any more.
    expect(await stage.ask("change", "transfer")).toBe("answer");
    expect(stage.warnings).toHaveLength(4);
    expect(stage.entries).toEqual([]);

    stage.isOpen = true;
    await stage.pass(2_000);

    const operations = stage.entries.map(({ operation }) => operation);
    expect(operations).toEqual(["recover", "transfer"]);
    expect(stage.batches).toEqual(stage.batches.map((_, index) => index + 1));
  });

  test("goes past a log that is off", async () => {
    const stage = new Stage();
    stage.isOn = false;
    await stage.pass(0);
    const before = stage.batches.length;

    await stage.ask("change", "kill");
    await stage.ask("read-payloads", "query");
    stage.refuse("kill");
    await stage.pass(2 * MINUTE_MS);

    expect(stage.batches).toHaveLength(before);
  });
});

test.each(["change", "read-payloads"] as const)(
  "a request of the kind %s is answered when its entry is there",
  async (access) => {
    const stage = new Stage();
    await stage.pass(0);
    let isAnswered = false;
    const work = async () => {
      stage.isOpen = false;
      return "answer";
    };
    void stage.ask(access, "ask", work).then(() => {
      isAnswered = true;
    });
    await stage.pass(500);
    expect(isAnswered).toBe(false);

    stage.isOpen = true;
    await stage.pass(600);

    expect(isAnswered).toBe(true);
    expect(stage.entries).toMatchObject([{ operation: "ask", result: "done" }]);
  },
);

describe("equal requests", () => {
  test("that read payloads share an entry for a minute", async () => {
    const stage = new Stage();
    for (let i = 0; i < 10; i++) await stage.ask("read-payloads", "query");
    await stage.ask("read", "list");
    expect(stage.entries).toHaveLength(1);

    await stage.pass(MINUTE_MS);

    expect(stage.entries).toMatchObject([{ operation: "query" }, { operation: "query", count: 9 }]);
  });

  test("that are refused share one for a second", async () => {
    const stage = new Stage();
    for (let i = 0; i < 1_000; i++) stage.refuse("kill");
    await stage.pass(1_000);

    expect(stage.entries).toMatchObject([{ result: "refused" }, { result: "refused", count: 999 }]);
  });
});

test("a flood of different refusals is counted, and leaves room for others", async () => {
  const stage = new Stage();
  for (let second = 0; second < 60; second++) {
    for (let i = 0; i < 100; i++) stage.refuse("kill", `10.0.${second}.${i}`);
    await stage.pass(1_000);
  }
  await stage.pass(MINUTE_MS);

  expect(stage.entries.length).toBeLessThan(120);
  const counts = stage.entries.map(({ count = 1 }) => count);
  expect(counts.reduce((sum, count) => sum + count, 0)).toBe(6_000);
});
