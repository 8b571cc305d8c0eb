// Method: node 1 has begun to lead, and recovers invocations that each have an open step. Node 2
// led before, and node 3 only follows. Time is virtual, and the store and the invoker are stubs.
import { expect, onTestFinished, test, vi } from "vitest";
import type { InvocationId } from "#core/model/index";
import { idIn } from "#fixtures/partition-cluster";
import { AttemptsElsewhere } from "#runtime/partition/leadership/attempts-elsewhere";
import type { BusyHandlers } from "#runtime/partition/leadership/busy-handlers";
import type { LeaderServices } from "#runtime/partition/leadership/leader-services";
import {
  type AttemptRecoveryContext,
  recoverAttempts,
  startAttemptsLeftInStore,
} from "#runtime/partition/leadership/recover-attempts";

const [SHORT, LONG] = [idIn(0, "short"), idIn(0, "long")];
const carrying = (...carried: InvocationId[]) => ({
  ids: [],
  carried,
  locks: [],
  isLeading: false,
});

/** @param answers what each node answers now. One without an entry lives, but does not answer. */
function lead(answers: Map<number, BusyHandlers>) {
  vi.useFakeTimers();
  const time = { nowMs: () => Date.now(), monotonicMs: () => Date.now() };
  const after = (delayMs: number, run: () => void) => {
    const timer = setTimeout(run, delayMs);
    return { cancel: () => clearTimeout(timer) };
  };
  const invoke = vi.fn();
  const status = { kind: "invoked", metadata: { target: {} } };
  const rows = [SHORT, LONG].map((id) => ({ id, isQueued: false }));
  const services = {
    ...{ nodeId: 1, clock: time, scheduler: { after }, random: { nextBelow: () => 0 } },
    invoker: {
      ...{ invoke, has: () => false, carried: { setElsewhere: () => undefined } },
      stored: {
        ...{ setReader: () => undefined, beginPass: () => undefined },
        ...{ wantsMore: () => true, endPass: () => false },
      },
    },
    flush: async () => undefined,
    tables: () => ({ runningAfter: async (last: unknown) => (last === undefined ? rows : []) }),
    holderNodes: () => [1, 2, 3],
    busyHandlersOf: async (node: number) => (node === 1 ? carrying() : answers.get(node)),
    silentMsOf: () => 0,
  } as unknown as LeaderServices;
  const elsewhere = new AttemptsElsewhere(0, services);
  let isClosed = false;
  const recovery = {
    ...{ services, elsewhere, doubtful: new Set(), deferred: new Set() },
    ...{ includes: () => true, isClosed: () => isClosed },
    leader: { partitionId: 0, isLimited: () => false },
    reports: { hasPause: () => false },
    unusedGrants: { take: () => undefined },
    store: {
      trim: () => undefined,
      invocations: { preload: () => undefined },
      // The answer serves both queries: whether a step is open, and what the attempt is.
      readStored: () => ({ status }),
    },
    onError: (error: unknown) => expect.unreachable(String(error)),
  } as unknown as AttemptRecoveryContext;
  onTestFinished(() => {
    isClosed = true;
    elsewhere.close();
    vi.useRealTimers();
  });
  void elsewhere.watch();
  void recoverAttempts(recovery);
  return {
    /** Scans the store, as for an invoker that was full and has capacity again. */
    scan: () => Promise.all([startAttemptsLeftInStore(recovery), vi.advanceTimersByTimeAsync(500)]),
    /** Resolves with the invocations that the invoker has got within that time. */
    async startedIn(ms: number): Promise<InvocationId[]> {
      await vi.advanceTimersByTimeAsync(ms);
      const ids = invoke.mock.calls.map(([, { invocationId }]) => invocationId);
      invoke.mockClear();
      return ids;
    },
  };
}

test("an attempt that its node has ended does not wait for a third node", async () => {
  const answers = new Map([[2, carrying(SHORT, LONG)]]);
  const { startedIn } = lead(answers);
  expect(await startedIn(11_000)).toEqual([]);

  answers.set(2, carrying(LONG));

  expect(await startedIn(1_000)).toEqual([SHORT]);
});

test("a step waits for a minute if its node lists it, and then stops answering", async () => {
  const answers = new Map([2, 3].map((node) => [node, carrying()])).set(2, carrying(SHORT, LONG));
  const { startedIn } = lead(answers);
  await startedIn(1_000);

  answers.delete(2);

  expect(await startedIn(55_000)).toEqual([]);
  expect(await startedIn(10_000)).toEqual([SHORT, LONG]);
});

test.each([
  ["misses an answer", undefined],
  ["lists it late", carrying(SHORT, LONG)],
])("an invocation that a full invoker left in the store starts, if a node %s", async (_, late) => {
  const answers = new Map([2, 3].map((node) => [node, carrying()])).set(2, carrying(SHORT, LONG));
  const { startedIn, scan } = lead(answers);
  await startedIn(1_000);
  answers.set(2, carrying(LONG));
  expect(await startedIn(1_000)).toEqual([SHORT]);

  if (late === undefined) answers.delete(2);
  else answers.set(2, late);
  await startedIn(500);
  await scan();
  answers.set(2, carrying());

  expect(new Set(await startedIn(1_000))).toEqual(new Set([SHORT, LONG]));
});
