import { expect, test, vi } from "vitest";
import { idIn } from "#fixtures/partition-cluster";
import { AttemptsElsewhere } from "#runtime/partition/leadership/attempts-elsewhere";
import type { BusyHandlers } from "#runtime/partition/leadership/busy-handlers";
import type { LeaderServices } from "#runtime/partition/leadership/leader-services";
import { stub } from "../../../stub.ts";
import { virtualTime } from "../../../virtual-time.ts";

const NONE: BusyHandlers = { ids: [], carried: [], locks: [], isLeading: false };
const CARRYING = { ...NONE, carried: [idIn(0, "carried")] };

interface EarlierLeader {
  answerAt?(ms: number): BusyHandlers | undefined;
  silentMsAt(ms: number): number;
}

/** Returns the whole seconds that the leader waits, and the ages of the steps that it awaits. */
async function watch({ answerAt, silentMsAt }: EarlierLeader) {
  let nowMs = 0;
  const ages = new Set<number | undefined>();
  const services = {
    nodeId: 1,
    clock: { monotonicMs: () => nowMs },
    scheduler: {
      after(delayMs: number, run: () => void) {
        ages.add(elsewhere.awaitedStepMs);
        nowMs += delayMs;
        queueMicrotask(run);
        return { cancel: () => undefined };
      },
    },
    invoker: { carried: { setElsewhere: () => undefined } },
    holderNodes: () => [1, 2],
    busyHandlersOf: async (node: number) => (node === 1 ? NONE : answerAt?.(nowMs)),
    silentMsOf: () => silentMsAt(nowMs),
  };
  const elsewhere = new AttemptsElsewhere(0, services as unknown as LeaderServices);
  await elsewhere.watch();
  return { seconds: Math.floor(nowMs / 1_000), ages: [...ages] };
}

test("a silent node gets ten seconds for its long steps, and a dead one none", async () => {
  expect(await watch({ silentMsAt: (ms) => ms + 1 })).toEqual({ seconds: 10, ages: [3_000] });
  expect(await watch({ silentMsAt: () => Infinity })).toEqual({ seconds: 0, ages: [] });
});

test("a living node whose answers are stuck gets a minute for all its steps", async () => {
  expect(await watch({ silentMsAt: () => 0 })).toEqual({ seconds: 60, ages: [0] });
});

test("a node that comes and goes is awaited until it answers", async () => {
  const { seconds } = await watch({
    answerAt: (ms) => (ms < 45_000 ? undefined : NONE),
    silentMsAt: (ms) => Math.max((ms % 6_000) - 3_000, 0),
  });

  expect(seconds).toBe(45);
});

test("a node that stops answering about its attempts gets a minute from then", async () => {
  const answerAt = (ms: number) => (ms < 90_000 ? CARRYING : undefined);

  expect(await watch({ answerAt, silentMsAt: () => 0 })).toMatchObject({ seconds: 150 });
});

const [ID, OTHER] = [idIn(0, "carried"), idIn(0, "other")];
const LOCKS = [ID, OTHER].map((id) => [`key of ${id}`, id]);

interface Peer {
  readonly answer?: object;
  readonly silentMs?: number;
}

/** Begins to ask the peers, which are the nodes from 2 on. A test changes them as time passes. */
function ask(...peers: Peer[]) {
  const time = virtualTime();
  const setElsewhere = vi.fn();
  const busyHandlersOf = vi.fn(async (node: number) => {
    const answer = node === 1 ? {} : peers[node - 2]?.answer;
    return answer && { ...NONE, ...answer };
  });
  const elsewhere = new AttemptsElsewhere(
    0,
    stub({
      nodeId: 1,
      clock: time,
      scheduler: time,
      invoker: { carried: { setElsewhere } },
      holderNodes: () => peers.map((_, at) => at + 2),
      busyHandlersOf,
      silentMsOf: (node: number) => peers[node - 2]?.silentMs ?? 0,
    }),
  );
  void elsewhere.watch();
  return {
    elsewhere,
    peers,
    pass: time.pass,
    busyHandlersOf,
    setElsewhere,
    told: () => setElsewhere.mock.lastCall?.[1],
  };
}

test.each([{}, { answer: { isLeading: true } }])(
  "a living node with %j keeps all calls waiting for 10 s",
  async (peer) => {
    const { elsewhere, pass, told } = ask(peer, { silentMs: 1 });
    const onKnown = vi.fn();
    void elsewhere.whenKnown().then(onKnown);
    const view = () => [
      elsewhere.has(ID),
      elsewhere.hasAny,
      elsewhere.isEmpty,
      onKnown.mock.calls.length,
      told(),
    ];

    await pass(9_999);
    expect(view()).toEqual([true, false, false, 0, { attempts: new Map(), locks: undefined }]);
    await pass(1);

    expect(view()).toEqual([false, false, true, 1, { attempts: new Map(), locks: [] }]);
    expect([elsewhere.isAwaited(ID), elsewhere.awaitedStepMs]).toEqual([true, 0]);
  },
);

test("a listed attempt keeps its deployment in use while another node has not answered", async () => {
  const { pass, told } = ask({ answer: { ...CARRYING, deployments: { [ID]: "dp_old" } } }, {});

  await pass();

  expect(told()).toEqual({ attempts: new Map([[ID, "dp_old"]]), locks: undefined });
});

test("a busy node that answers after 5 s keeps a step that the log lacks", async () => {
  const { elsewhere, peers, pass } = ask({});
  await pass(5_000);
  expect(elsewhere.has(ID)).toBe(true);

  peers[0] = { answer: CARRYING };
  await pass(250);

  expect([elsewhere.has(ID), elsewhere.has(OTHER)]).toEqual([true, false]);
});

test.each([
  [9_999, true],
  [10_000, false],
])(
  "a node that is silent for %i ms delays no answer, and is awaited: %s",
  async (silentMs, isAwaited) => {
    const { elsewhere, pass } = ask({ silentMs });

    await pass();

    expect([elsewhere.has(ID), elsewhere.isAwaited(ID)]).toEqual([false, isAwaited]);
  },
);

test.each([{ answer: { isLeading: true } }, {}])(
  "the six seconds of an abandoned handler begin when its node steps down, after %j",
  async (before) => {
    const { elsewhere, peers, pass } = ask(before);
    await pass(6_999);
    peers[0] = { answer: { ids: [ID] } };
    await pass(1);
    expect([elsewhere.has(ID), elsewhere.has(OTHER)]).toEqual([true, false]);
    await pass(5_999);
    expect(elsewhere.has(ID)).toBe(true);
    await pass(1);
    expect(elsewhere.isEmpty).toBe(true);
  },
);

test("an abandoned handler counts for six seconds, and a lock until it is free", async () => {
  const { elsewhere, peers, pass, told } = ask({ answer: { ids: [ID], locks: ["key"] } });
  await pass(5_999);
  expect([elsewhere.has(ID), elsewhere.hasAny]).toEqual([true, true]);
  await pass(1);
  expect(elsewhere.has(ID)).toBe(false);

  peers[0] = { answer: {} };
  await pass(249);
  expect(told()).toEqual({ attempts: new Map(), locks: ["key"] });
  await pass(1);

  expect([told(), vi.getTimerCount()]).toEqual(["none", 0]);
});

test.each([
  [
    CARRYING,
    { attempts: new Map([[ID, undefined]]), locks: [] },
    { attempts: new Map(), locks: [] },
  ],
  [
    { carried: [ID, OTHER], withSteps: [ID], locks: LOCKS },
    { attempts: new Map([ID, OTHER].map((id) => [id, undefined])), locks: LOCKS },
    { attempts: new Map([[ID, undefined]]), locks: LOCKS.slice(0, 1) },
  ],
  [{ locks: ["key"] }, { attempts: new Map(), locks: ["key"] }, "none"],
])(
  "the last answer of a living node counts for ten seconds, except for its steps (%#)",
  async (answer, before, after) => {
    const { peers, pass, told } = ask({ answer });

    peers[0] = {};
    await pass(10_000);
    expect(told()).toEqual(before);
    await pass(250);

    expect(told()).toEqual(after);
  },
);

test("a node whose old answer names no steps is still awaited for those in the log", async () => {
  const { elsewhere, peers, pass } = ask({ answer: CARRYING });

  peers[0] = {};
  await pass(11_000);

  expect([elsewhere.has(ID), elsewhere.isAwaited(ID)]).toEqual([false, true]);
});

test("the steps of an old answer end when its node has been silent for ten seconds", async () => {
  const { elsewhere, peers, pass } = ask({ answer: { ...CARRYING, withSteps: [ID] } });
  peers[0] = { silentMs: 9_999 };
  await pass(11_000);
  expect(elsewhere.has(ID)).toBe(true);

  peers[0] = { silentMs: 10_000 };
  await pass(250);

  expect(elsewhere.has(ID)).toBe(false);
});

test("a node that had no attempts is not awaited when it stops answering", async () => {
  const { elsewhere, peers, pass } = ask({ answer: {} }, { answer: CARRYING });

  peers[0] = {};
  await pass(11_000);

  expect(elsewhere.awaitedStepMs).toBeUndefined();
});

test("the attempts of a dead node end in the next round, whatever the others say", async () => {
  const { peers, pass, told } = ask({ answer: CARRYING }, { answer: {} });

  peers.splice(0, 2, { silentMs: Infinity }, {});
  await pass(50);

  expect(told()).toBe("none");
});

test("an answer gives a node its whole minute again", async () => {
  const { elsewhere, peers, pass } = ask({});
  peers[0] = { answer: CARRYING };
  await pass(950);
  peers[0] = {};
  await pass(50);

  vi.setSystemTime(60_700);
  await pass(50);
  expect(elsewhere.isAwaited(ID)).toBe(true);
  await pass(250);

  expect(elsewhere.isAwaited(ID)).toBe(false);
});

test("an ended leadership releases those that wait, and ignores late answers", async () => {
  const { elsewhere, pass, told } = ask({ answer: CARRYING });
  const onRound = vi.fn();
  void elsewhere.nextRound().then(onRound);

  elsewhere.close();
  await pass();

  expect([told(), onRound.mock.calls.length, vi.getTimerCount()]).toEqual(["none", 1, 0]);
});
