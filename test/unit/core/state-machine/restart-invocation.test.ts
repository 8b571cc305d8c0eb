// A completed invocation again, under a new id or its own.
import { describe, expect, test } from "vitest";
import { invocationIdToBytes, randomSeedOf } from "#core/model/index";
import { limitRule } from "#fixtures/limit-partitions";
import { CRAMPED, repliesOf, TestPartition } from "#fixtures/partition";
import {
  command,
  END,
  invoke,
  KEPT,
  linkCall,
  local,
  objectTarget,
  output,
  PIN,
  request,
  run,
  runResult,
  target,
  workflowTarget,
} from "#fixtures/partition-commands";
import { assertPartitionInvariants } from "#fixtures/partition-invariants";
import { requireFormatForRequest } from "#runtime/partition/rpc/request-kinds";

const id = local("old");

describe("restart as new", () => {
  const fresh = local("fresh");
  const restart = {
    kind: "restart-invocation",
    invocationId: id,
    newInvocationId: fresh,
    requestId: { epoch: 1, sequence: 1 },
    pinChange: { kind: "keep" },
    retention: KEPT,
  } as const;

  /** Input, Run, RunC, Sleep, Run, RunC, SleepC, Output: the journal of RS-3. */
  async function completed(of = target(), version = 6): Promise<TestPartition> {
    const partition = await TestPartition.open();
    await partition.apply(invoke(id, { target: of, idempotencyKey: "key" }));
    const wakeUpTimeMs = partition.nowMs + 10;
    await partition.attempt(
      id,
      { ...PIN, protocolVersion: version } as typeof PIN,
      run(1),
      runResult(1),
      command({ kind: "sleep", wakeUpTimeMs, completionId: 2 }),
      run(3),
      runResult(3),
    );
    partition.nowMs = wakeUpTimeMs;
    const timer = {
      kind: "sleep",
      timeMs: wakeUpTimeMs,
      invocationId: id,
      completionId: 2,
      incarnation: await partition.incarnation(id),
    } as const;
    await partition.apply({ kind: "fire-timers", timers: [timer] });
    await partition.attempt(id, output(), END);
    return partition;
  }

  test("marks nothing before format 8", async () => {
    const partition = await completed();
    await partition.apply({ ...restart, from: 0 });

    expect((await partition.invocation(id))?.metadata.supersededBy).toBeUndefined();
  });

  test.each([
    ["a new id", local("newest")],
    ["its key", id],
  ])("after the first call ran again under %s, `once` accepts only that run", async (_, newest) => {
    let partition = await TestPartition.open();
    const kill = (invocationId: typeof id) =>
      partition.apply({ kind: "kill-invocation", invocationId, requestId: undefined });
    const again = async (invocationId: typeof id, newInvocationId: typeof id, once = true) => {
      await partition.flush();
      partition = await partition.crash(CRAMPED);
      const change = { invocationId, newInvocationId, once, from: 0 };
      return repliesOf(await partition.apply({ ...restart, ...change }));
    };
    const [third, next] = [local("third"), local("next")];
    await partition.apply(invoke(id));
    await kill(id);
    await again(id, fresh);
    await kill(fresh);
    await again(fresh, third);

    await again(id, newest, false);
    await kill(third);
    await kill(newest);

    for (const old of [id, fresh, third].filter((each) => each !== newest))
      expect(await again(old, next)).toMatchObject([{ reason: { kind: "already-restarted" } }]);
    expect(await again(newest, next)).toMatchObject([{ kind: "restarted" }]);
    await assertPartitionInvariants(partition);
  });

  const upTo1 = ["Input", "Run", "+Run"];
  const upTo6 = ["Input", "Run", "+Run", "Sleep", "Run", "+Run", "+Sleep"];
  test.each([
    [0, ["Input"]],
    [1, upTo1],
    [2, upTo1],
    [3, [...upTo1, "Sleep", "+Sleep"]],
    [4, upTo6],
    [6, upTo6],
  ])("from %s copies the entries and the completions they lack (RS-3)", async (from, copied) => {
    const partition = await completed();

    await partition.apply({ ...restart, from });

    expect(await partition.journal(fresh)).toEqual(copied);
    expect(await partition.status(fresh)).toBe("invoked");
    await assertPartitionInvariants(partition);
  });

  test("forgets the idempotency key and says where it comes from (RS-1)", async () => {
    const partition = await completed();

    await partition.apply({ ...restart, from: 0 });

    expect((await partition.invocation(fresh))?.metadata).toMatchObject({
      idempotencyKey: undefined,
      restartedFrom: id,
      invokedBy: { kind: "restart-as-new", invocationId: id },
    });
    expect(await partition.status(id)).toBe("completed");
  });

  test("from a prefix goes on with the random numbers of the first run, however often", async () => {
    const partition = await completed();
    const twice = { ...restart, invocationId: fresh, newInvocationId: local("twice") };

    await partition.apply({ ...restart, from: 3 });
    await partition.attempt(fresh, PIN, output(), END);
    await partition.apply({ ...twice, from: 3 });
    await partition.apply({ ...restart, newInvocationId: local("other"), from: 0 });

    const { createdAtMs } = (await partition.invocation(id))?.metadata ?? { createdAtMs: 0 };
    const randomSeed = randomSeedOf(invocationIdToBytes(id), createdAtMs);
    for (const name of ["fresh", "twice"]) {
      expect((await partition.invocation(local(name)))?.metadata).toMatchObject({ randomSeed });
    }
    const other = await partition.invocation(local("other"));
    expect(other?.metadata.randomSeed).toBeUndefined();
  });

  test("keeps its prefix while it queues for its key (RS-5)", async () => {
    const partition = await completed(objectTarget());
    await partition.apply(invoke(local("owner"), { target: objectTarget() }));
    await partition.apply({ ...restart, from: 3 });
    const queued = await partition.status(fresh);

    await partition.attempt(local("owner"), output(), END);
    await partition.attempt(fresh, run(9));

    expect(queued).toBe("inboxed");
    expect(await partition.journal(fresh)).toEqual([...upTo1, "Sleep", "+Sleep", "Run"]);
    await assertPartitionInvariants(partition);
  });

  test.each(["cancel-invocation", "kill-invocation"] as const)(
    "%s takes it out of the queue of its key",
    async (kind) => {
      const partition = await completed(objectTarget());
      await partition.apply(invoke(local("owner"), { target: objectTarget() }));
      await partition.apply({ ...restart, from: 3 });

      await partition.apply({ kind, invocationId: fresh, requestId: undefined });

      expect(await partition.status(fresh)).toBe("free");
      expect(await partition.status(local("owner"))).toBe("invoked");
      await assertPartitionInvariants(partition);
    },
  );

  test.each([
    ["of a prefix beyond the journal", target(), 6, 100, "incomplete-prefix"],
    ["of a prefix of an older protocol", target(), 5, 1, "unsupported-restart"],
    ["of a workflow", workflowTarget(), 6, 0, "unsupported-restart"],
  ] as const)("%s is refused", async (_what, of, version, from, reason) => {
    const partition = await completed(of, version);

    const effects = await partition.apply({ ...restart, from });

    expect(repliesOf(effects)).toEqual([{ kind: "refused", reason: { kind: reason } }]);
    expect(await partition.status(fresh)).toBe("free");
  });

  test("under the same id is refused after a success", async () => {
    const partition = await completed(workflowTarget());

    const effects = await partition.apply({ ...restart, newInvocationId: id, from: 0 });

    const reason = { kind: "unsupported-restart" };
    expect(repliesOf(effects)).toEqual([{ kind: "refused", reason }]);
  });

  test.each([
    [workflowTarget(), 0, "invoked"],
    [workflowTarget(), 2, "invoked"],
    [objectTarget(), 2, "invoked"],
    [workflowTarget(), 100, "completed"],
  ])("under the same id replaces a killed call, or keeps it (%#)", async (of, from, status) => {
    const partition = await TestPartition.open();
    await partition.apply(invoke(id, { target: of, idempotencyKey: "key" }));
    await partition.attempt(id, PIN, run(1), runResult(1), run(2));
    await partition.apply({ kind: "kill-invocation", invocationId: id, requestId: undefined });

    await partition.apply({ ...restart, newInvocationId: id, from });

    expect(await partition.status(id)).toBe(status);
    await assertPartitionInvariants(partition);
  });

  test("under the same id keeps no step that has made a link", async () => {
    const partition = await TestPartition.open();
    await partition.apply(invoke(id, { target: workflowTarget() }));
    await partition.attempt(id, PIN, run(1), runResult(1), linkCall(2, {}));
    await partition.apply({ kind: "kill-invocation", invocationId: id, requestId: undefined });
    const rerun = async (from: number) =>
      repliesOf(await partition.apply({ ...restart, newInvocationId: id, from }));

    expect(await rerun(3)).toEqual([{ kind: "refused", reason: { kind: "unsupported-restart" } }]);
    expect(await rerun(2)).toEqual([{ kind: "restarted", newInvocationId: id }]);
  });

  test.each(["cancel-invocation", "kill-invocation"] as const)(
    "under the same id keeps its steps after %s in a queue",
    async (kind) => {
      const partition = await TestPartition.open();
      await partition.apply(invoke(id, { target: objectTarget(), idempotencyKey: "key" }));
      await partition.attempt(id, PIN, run(1), runResult(1));
      const journal = await partition.journal(id);
      await partition.apply({ kind: "kill-invocation", invocationId: id, requestId: undefined });
      await partition.apply(invoke(local("owner"), { target: objectTarget() }));
      await partition.apply({ ...restart, newInvocationId: id, from: 2 });

      await partition.apply({ kind, invocationId: id, requestId: undefined });

      expect(await partition.status(id)).toBe("completed");
      expect(await partition.journal(id)).toEqual(journal);
      await assertPartitionInvariants(partition);
    },
  );

  describe("under the same id, twice in one millisecond,", () => {
    async function rerunTwice() {
      const partition = await TestPartition.open();
      await partition.apply(invoke(id, { target: workflowTarget() }));
      const tags: (number | undefined)[] = [undefined];
      const { nowMs } = partition;
      for (const _ of [1, 2]) {
        await partition.attempt(id, PIN);
        await partition.apply({ kind: "kill-invocation", invocationId: id, requestId: undefined });
        partition.nowMs = nowMs;
        await partition.apply({ ...restart, newInvocationId: id, from: 0 });
        tags.push((await partition.invocation(id))?.metadata.createdAtMs);
      }
      await partition.apply(invoke(local("sender")));
      return { partition, tags };
    }
    const result = { kind: "void" } as const;

    test.each([
      [17, 0, 1],
      [17, 1, 1],
      [17, 2, 2],
      ["named", 0, 2],
      [1, 0, 2],
    ])("with signal %s for run %i has %i entries", async (signal, number, length) => {
      for (const isFromHandler of [true, false]) {
        const { partition, tags } = await rerunTwice();
        const answer = { signal, rerunTag: tags[number], result };

        if (isFromHandler) {
          const sent = command({ kind: "send-signal", targetId: id, ...answer });
          await partition.attempt(local("sender"), PIN, sent);
        } else {
          const of = { invocationId: id, requestId: undefined };
          await partition.apply({ kind: "append-signal", ...of, ...answer });
        }

        expect(await partition.journal(id)).toHaveLength(length);
      }
    });

    test("takes no tagged answer before format 8", () => {
      const answer = { invocationId: id, signal: 17, rerunTag: 1, result };
      const request = { kind: "append-signal", ...answer } as const;

      expect(() => requireFormatForRequest(request, 7)).toThrow("finish-upgrade");
      expect(() => requireFormatForRequest(request, 8)).not.toThrow();
    });
  });

  test("under the same id is not woken by a timer of the old run", async () => {
    const partition = await TestPartition.open();
    await partition.apply(invoke(id, { target: workflowTarget() }));
    const timeMs = partition.nowMs + 1_000;
    const sleep = (wakeUpTimeMs: number) =>
      command({ kind: "sleep", wakeUpTimeMs, completionId: 1 });
    await partition.attempt(id, PIN, sleep(timeMs));
    const incarnation = await partition.incarnation(id);
    await partition.apply({ kind: "kill-invocation", invocationId: id, requestId: undefined });
    await partition.apply({ ...restart, newInvocationId: id, from: 0 });
    await partition.attempt(id, PIN, sleep(timeMs + 1_000));

    partition.nowMs = timeMs;
    const timer = {
      kind: "sleep",
      timeMs,
      invocationId: id,
      completionId: 1,
      incarnation,
    } as const;
    await partition.apply({ kind: "fire-timers", timers: [timer] });

    expect(await partition.journal(id)).toEqual(["Input", "Sleep"]);
  });

  test("under the same id needs format 8", () => {
    const request = { ...restart, from: 0, deployment: restart.pinChange, keepsKey: true };

    expect(() => requireFormatForRequest(request, 7)).toThrow("finish-upgrade");
    expect(() => requireFormatForRequest(request, 8)).not.toThrow();
  });

  test.each([
    ["its own", id],
    ["a new", fresh],
  ])("under %s id uses up the key, also if a limit refuses it", async (_, newInvocationId) => {
    const partition = await TestPartition.open(undefined, undefined, () => true);
    const closed = limitRule("model", { concurrency: 0, maxWaiting: 0 });
    await partition.apply({ kind: "update-rules", rules: [closed] });
    const asked = request(id, { idempotencyKey: "key", flow: { limit: "model", cost: [] } });
    const message = { kind: "invoke", request: asked, sink: undefined } as const;
    const send = (sequence: number) =>
      partition.apply({ kind: "deliver", producer: 40, items: [{ sequence, message }] });
    await send(1);
    const effects = await partition.apply({ ...restart, newInvocationId, from: 0, once: false });
    expect(repliesOf(effects)).toEqual([{ kind: "restarted", newInvocationId }]);
    await partition.apply({ kind: "update-rules", rules: [] });

    await send(2);

    expect(await partition.status(id)).toBe("completed");
  });

  test("without a journal is refused", async () => {
    const partition = await completed();
    await partition.apply({ kind: "purge-journal", invocationId: id, requestId: undefined });

    const effects = await partition.apply({ ...restart, from: 0 });

    const reason = { kind: "input-not-available" };
    expect(repliesOf(effects)).toEqual([{ kind: "refused", reason }]);
  });
});
