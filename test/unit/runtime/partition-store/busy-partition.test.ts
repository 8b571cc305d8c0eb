// Reading much takes many pages. Whatever is written meanwhile, each page is read once.
import { describe, expect, test } from "vitest";
import type { AttemptEvent, InvocationId } from "#core/model/index";
import type { PartitionState } from "#core/state-machine/index";
import type { KeyRange, KeyValueRow, ScanOptions } from "#engine";
import { MemoryEngine } from "#engine";
import { CRAMPED, TestPartition } from "#fixtures/partition";
import {
  bytes,
  command,
  END,
  invoke,
  local,
  objectTarget,
  output,
  PIN,
  run,
  runResult,
} from "#fixtures/partition-commands";
import { assertPartitionInvariants } from "#fixtures/partition-invariants";

const KEYS = 2_500;
const id = local("large");
/** Writes during one read: a read that begins anew with each would go on as long as they do. */
const WRITES_MAX = 10;

/** An engine that is written to while each page is read. */
class BusyEngine extends MemoryEngine {
  scans = 0;
  rowCount = 0;
  writeMore: (() => Promise<void>) | undefined;

  override async scan(range: KeyRange, options?: ScanOptions): Promise<KeyValueRow[]> {
    this.scans++;
    const rows = await super.scan(range, options);
    this.rowCount += rows.length;
    if (this.scans <= WRITES_MAX) await this.writeMore?.();
    return rows;
  }
}

/** A partition that holds nothing in memory, and applies and writes records during each read. */
async function busyPartition(engine: BusyEngine): Promise<TestPartition> {
  const partition = await TestPartition.open(CRAMPED, engine);
  let count = 0;
  let written = Promise.resolve();
  const write = async () => {
    await partition.apply(invoke(local(`other ${count++}`)));
    await partition.flush();
  };
  engine.writeMore = () => {
    written = written.then(write);
    return written;
  };
  engine.scans = 0;
  engine.rowCount = 0;
  return partition;
}

describe("in a busy partition", () => {
  test("the state of a large object is read once", async () => {
    const engine = new BusyEngine();
    const partition = await TestPartition.open(CRAMPED, engine);
    await partition.apply(invoke(id, { target: objectTarget() }));
    const set = (_: unknown, i: number): AttemptEvent =>
      command({ kind: "set-state", key: `key-${i}`, value: bytes(`${i}`) });
    await partition.attempt(id, PIN, ...Array.from({ length: KEYS }, set));
    await partition.flush();

    const busy = await busyPartition(engine);
    const [first, second] = await Promise.all([
      busy.read((state) => state.objects.stateValues("/Object/k").size),
      busy.read((state) => state.objects.stateValues("/Object/k").size),
    ]);

    expect([first, second]).toEqual([KEYS, KEYS]);
    expect(engine.scans).toBe(3);
  });

  test("a long journal is read once", async () => {
    const engine = new BusyEngine();
    const partition = await TestPartition.open(CRAMPED, engine);
    await partition.apply(invoke(id));
    const large = command({ kind: "set-state", key: "k", value: bytes("v") });
    // A row of the engine holds 64 KiB.
    const step = { ...large, body: new Uint8Array(64 * 1024) };
    await partition.attempt(id, PIN, ...Array.from({ length: 300 }, () => step));
    await partition.flush();

    const busy = await busyPartition(engine);
    const entries = await busy.entries(id);

    expect(entries).toHaveLength(301);
    expect(engine.rowCount).toBe(300);
  });

  test("a journal whose invocation ends meanwhile is read whole", async () => {
    const engine = new BusyEngine();
    const partition = await TestPartition.open({ ...CRAMPED, journals: 6_000 }, engine);
    await partition.apply(invoke(id));
    for (let step = 1; step <= 5; step++) {
      await partition.attempt(id, run(step), runResult(step));
      await partition.flush();
    }
    const writeOthers = async () => {
      for (let i = 0; i < 10; i++) {
        await partition.apply(invoke(local(`other ${partition.store.appliedIndex}`)));
        await partition.flush();
      }
    };
    await writeOthers();
    engine.scans = 0;
    engine.writeMore = async () => {
      engine.writeMore = undefined;
      await partition.attempt(id, output(), END);
      await partition.flush();
      await writeOthers();
    };

    expect(await partition.journal(id)).toHaveLength(12);
    expect(engine.writeMore).toBeUndefined();
  });

  test("what changes while it is read is shown as it is now", async () => {
    const engine = new BusyEngine();
    const partition = await TestPartition.open({ ...CRAMPED, journals: 6_000 }, engine);
    const waiting = ["a", "b", "c", "d", "e"].map((name) => local(name));
    const join = async (callers: readonly InvocationId[]) => {
      for (const each of callers) await partition.apply(invoke(each, { target: objectTarget() }));
    };
    const set = (key: string, value: string) =>
      command({ kind: "set-state", key, value: bytes(value) });
    await join([id, ...waiting.slice(0, 3)]);
    await partition.attempt(id, PIN, set("kept", "1"), set("changed", "1"), set("removed", "1"));
    const forget = async () => {
      await partition.flush();
      const other = local(`other ${partition.store.appliedIndex}`);
      await partition.apply(invoke(other, { target: objectTarget(other) }));
      await partition.attempt(other, PIN, set("key", "value"));
    };
    for (let i = 0; i < 5; i++) await forget();
    const during = async <T>(
      question: (state: PartitionState) => T,
      work: () => Promise<unknown>,
    ) => {
      engine.scans = 0;
      engine.writeMore = async () => {
        engine.writeMore = undefined;
        await work();
        await partition.flush();
      };
      const answer = await partition.read(question);
      expect(engine.writeMore).toBeUndefined();
      return answer;
    };

    const inbox = await during(
      (state) => [...state.objects.inbox("/Object/k").values()],
      async () => {
        await join(waiting.slice(3, 4));
        await partition.flush();
        await join(waiting.slice(4));
        await partition.apply({
          kind: "kill-invocation",
          invocationId: local("b"),
          requestId: undefined,
        });
      },
    );
    const values = await during(
      (state) =>
        [...state.objects.stateValues("/Object/k")].map(([key, value]) => `${key} ${value.join()}`),
      () =>
        partition.attempt(
          id,
          set("changed", "2"),
          set("new", "2"),
          command({ kind: "clear-state", key: "removed" }),
        ),
    );

    const left = waiting.filter((each) => each !== local("b"));
    expect(inbox).toEqual(left.map((invocationId) => ({ kind: "invocation", invocationId })));
    expect(values.sort()).toEqual(["changed 50", "kept 49", "new 50"]);
    await assertPartitionInvariants(partition);
  });
});
