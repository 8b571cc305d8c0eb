// Method: the monitor of node 1 in virtual time, which hears made-up pings.
import { setImmediate as nextTurn } from "node:timers/promises";
import { describe, expect, test, vi } from "vitest";
import type { NodePeers, Vitals } from "#transport";
import {
  FitnessMonitor,
  type FitnessMonitorOptions,
} from "../../../../cluster/fitness/fitness-monitor.ts";
import { writingPeers } from "../../../../cluster/fitness/writing-peers.ts";
import { stub } from "../../stub.ts";
import { ORIGIN_MS, surroundings } from "../fakes.ts";

const HUNG = { cause: "disk-hung", figure: 4_000, othersFigure: 0, isRecovering: false } as const;

function start(peers = [2, 3], more: Partial<FitnessMonitorOptions> = {}) {
  let nowMs = ORIGIN_MS;
  const timers = new Set<() => void>();
  const after = (_: number, run: () => void) => {
    timers.add(run);
    return { cancel: () => void timers.delete(run) };
  };
  const clock = { nowMs: () => nowMs, monotonicMs: () => nowMs };
  const { options, logged, reported } = surroundings();
  const monitor = new FitnessMonitor({ ...options, clock, scheduler: { after }, ...more });
  const nodes = [1, ...peers].map((nodeId) => ({ nodeId, machine: `m${nodeId}`, isAlive: true }));
  const close = new Set([1, ...peers]);
  const node = {
    membership: { self: nodes[0], nodes: () => nodes },
    closeNodes: () => close,
    declines: vi.fn(() => false),
    writingMs: vi.fn(() => 0),
    probeDisk: vi.fn(() => false),
    probeLink: vi.fn(async (_node: number, _timeoutMs: number) => true),
    onJudged: vi.fn(),
  };
  monitor.start(stub(node));
  const sound = monitor.vitals();
  return {
    monitor,
    node,
    nodes,
    close,
    timers,
    logged,
    reported,
    hear(change: Partial<Vitals> = {}, ids = peers, rttMs = 1): void {
      const vitals = { ...sound, wallMs: nowMs, ...change };
      for (const id of ids)
        monitor.notePing(id, { rttMs, echoedAtMs: nowMs, bytesRead: 0, vitals });
    },
    wait(ms: number): void {
      nowMs += ms;
    },
    pass(seconds: number, inEach?: () => void): void {
      for (let second = 0; second < seconds; second++) {
        inEach?.();
        nowMs += 1_000;
        for (const run of [...timers]) if (timers.delete(run)) run();
      }
    },
    noteGaps(ids = peers): void {
      for (const id of ids) monitor.noteGap(id);
    },
  };
}

test.each<[string, Partial<Vitals>, string | undefined]>([
  ["were loaded, and heard each other", { isLoaded: true }, "link"],
  ["did not run for a moment", { isLoaded: true, pausedMs: 300 }, "link"],
  ["heard nothing either", { lateSeconds: 9 }, undefined],
  ["did not run", { isLoaded: true, pausedMs: 12_000 }, undefined],
])("a long gap is judged when it ends, and the peers say that they %s", (_, vitals, cause) => {
  const { monitor, hear, pass, noteGaps } = start();
  hear();

  pass(12, noteGaps);
  expect(monitor.unfitness).toBeUndefined();
  hear(vitals);
  pass(1);

  expect(monitor.unfitness?.cause).toBe(cause);
});

test("a node whose pings are stuck behind data is unfit without a further ping", () => {
  const { monitor, hear, pass } = start();
  hear();

  pass(8);

  expect(monitor.unfitness?.cause).toBe("link");
});

test("gaps do not count if the node itself did not run", () => {
  const { monitor, hear, pass, noteGaps } = start();

  pass(12, () => {
    hear();
    monitor.notePause(700);
    noteGaps();
  });

  expect(monitor.vitals().lateSeconds).toBe(0);
});

test("a node tells its peers that it did not run, for a moment", () => {
  const { monitor, hear, pass } = start();

  monitor.notePause(700);
  expect(monitor.vitals().pausedMs).toBe(700);
  pass(2, hear);

  expect(monitor.vitals().pausedMs).toBe(0);
});

// The transport closes an unused connection, and assumes from then on that the peer is alive.
test("the vitals of a living peer that sends no more pings expire", () => {
  const { monitor, hear, pass } = start();
  hear({ doubtsDisk: true, isLoaded: true });

  pass(30);
  expect(monitor.peers()).toHaveLength(2);
  pass(31);

  expect(monitor.peers()).toEqual([]);
});

test.each([
  { bad: [2, 3], cause: undefined },
  { bad: [2, 3, 4], cause: "link" },
])("one of five nodes needs two good links: %o", ({ bad, cause }) => {
  const { monitor, hear, pass, noteGaps } = start([2, 3, 4, 5]);

  pass(10, () => {
    hear();
    noteGaps(bad);
  });

  expect(monitor.unfitness?.cause).toBe(cause);
});

test("a peer whose disk hangs counts as down for Raft, until it has restarted", () => {
  const { monitor, hear } = start();
  const peers = writingPeers({ isAlive: () => true } as unknown as NodePeers, monitor);

  hear({ unfitness: HUNG });
  monitor.notePeerChange({ nodeId: 3, isAlive: false, cause: "restarted", generation: 2 });

  expect([2, 3].map(peers.isAlive)).toEqual([false, true]);
});

test("links stay awake while this node or a peer sees a late one", () => {
  const { monitor, hear, pass, noteGaps } = start();
  const needsPingsAfter = (seconds: number, vitals?: Partial<Vitals>) => {
    pass(seconds, () => hear(vitals));
    return monitor.needsPings;
  };

  expect(needsPingsAfter(1, { lateSeconds: 1 })).toBe(true);
  expect(needsPingsAfter(1)).toBe(false);
  noteGaps([2]);
  expect(needsPingsAfter(1)).toBe(true);
  expect(needsPingsAfter(20)).toBe(false);
});

test("Raft hears once that a peer's disk hangs or works again, until it stops watching", () => {
  const { monitor, hear } = start([2]);
  const [onChange, stopInner] = [vi.fn(), vi.fn()];
  const peers = writingPeers(
    stub({ isAlive: () => false, onPeerChange: () => stopInner }),
    monitor,
  );
  const stop = peers.onPeerChange(onChange);

  for (const change of [{}, {}, { isRecovering: true }, { cause: "link" } as const]) {
    hear({ unfitness: { ...HUNG, ...change } });
  }
  expect(peers.isAlive(2)).toBe(false);
  stop();
  hear({ unfitness: HUNG });

  expect(onChange.mock.calls.flat()).toEqual([
    { nodeId: 2, isAlive: false, cause: "silent", generation: 0 },
    { nodeId: 2, isAlive: true, cause: "connected", generation: 0 },
  ]);
  expect(stopInner).toHaveBeenCalledOnce();
});

test("the monitor has one timer, and only while it runs and has peers", () => {
  const { monitor, node, timers, hear } = start();
  expect(timers.size).toBe(0);
  hear();
  expect(timers.size).toBe(1);

  monitor.close();
  monitor.judge();

  expect([timers.size, monitor.canSpare(2)]).toEqual([0, false]);
  expect(node.onJudged).toHaveBeenCalledOnce();
});

test("pings before the start set the timer only with the start", () => {
  const { monitor, node, timers, hear } = start();
  monitor.close();

  hear();
  expect([timers.size, monitor.vitals().declines]).toEqual([0, false]);
  monitor.start(stub(node));

  expect(timers.size).toBe(1);
});

describe("the vitals", () => {
  test("have the machine's time, and the first 16 deployments of each list", () => {
    const listsOf = (length: number) => {
      const ids = (prefix: string) => Array.from({ length }, (_, at) => prefix + at);
      return { doubted: ids("d"), unreachable: ids("u"), reached: ids("r") };
    };
    const clocks = { read: () => ({ wallMs: -5, isClockConfirmed: true }), notePing: vi.fn() };
    const { monitor, node, hear } = start([2], {
      clocks: stub(clocks),
      serverVitals: () => listsOf(17),
    });
    node.declines.mockReturnValue(true);

    hear();

    expect(monitor.vitals()).toMatchObject({
      ...listsOf(16),
      wallMs: 0,
      isClockConfirmed: true,
      declines: true,
    });
    expect(clocks.notePing.mock.calls).toMatchObject([[2, { rttMs: 1 }]]);
    expect(monitor.needsPings).toBe(true);
  });

  test.each([
    [0.85, false, 2],
    [0.86, true, 0],
  ])("of a node with a busy share of %d say loaded: %s", (share, isLoaded, lateSeconds) => {
    const { monitor, hear, pass } = start([2, 3], { busyShare: () => share });

    hear({ isLoaded: false });
    pass(3);

    expect(monitor.vitalsFor(2)).toMatchObject({ isLoaded, lateSeconds });
  });

  test("say loaded only to the peer that sends much", () => {
    const { monitor, hear } = start();
    hear();

    monitor.notePing(2, { rttMs: 1, echoedAtMs: 0, bytesRead: 200_000 });

    expect([2, 3, 4].map((id) => monitor.vitalsFor(id).isLoaded)).toEqual([true, false, false]);
    expect(monitor.peers()).toMatchObject([{ nodeId: 3 }]);
  });

  test("have the longest pause of a series, which excuses late pings", () => {
    const { monitor, hear, wait } = start();
    hear();
    hear({}, [2, 3], 900);

    monitor.notePause(200);
    wait(1_999);
    monitor.notePause(100);
    monitor.judge();

    expect(monitor.vitals()).toMatchObject({ pausedMs: 200, isLoaded: true, lateSeconds: 0 });
  });

  test.each([
    [9_999, [2, 3]],
    [10_000, [3]],
    [59_999, [3]],
    [60_000, []],
  ])("of dead node 2 and living node 3 count after %i ms for %j", (ageMs, ids) => {
    const { monitor, nodes, hear, wait } = start();
    for (const each of nodes) each.isAlive = each.nodeId !== 2;

    hear({ wallMs: 5 });
    wait(ageMs);

    expect(monitor.peers()).toMatchObject(
      ids.map((nodeId) => ({ nodeId, ageMs, vitals: { wallMs: 5 + ageMs } })),
    );
  });
});

test.each([
  ["silent", 1, 1],
  ["reconnected", 1, 1],
  ["connected", 0, 1],
  ["refused", 0, 0],
] as const)("a peer that is %s leaves %i gaps and %i vitals", (cause, gaps, known) => {
  const { monitor, hear, pass } = start([2]);
  hear();

  monitor.notePeerChange(stub({ nodeId: 2, cause }));
  pass(1);

  expect([monitor.vitals().lateSeconds, monitor.peers().length]).toEqual([gaps, known]);
});

test.each(["is down", "shares no group", "rests"])("a peer that %s owes no pings", (state) => {
  const { monitor, nodes, close, hear, pass } = start([2]);
  hear();
  for (const each of nodes) each.isAlive = state !== "is down";
  if (state === "shares no group") close.delete(2);

  pass(5, () => state === "rests" && monitor.noteRest(2));

  expect(monitor.needsPings).toBe(false);
});

/** Starts a node for each letter, which names its machine. A "-" shares no group with node 1. */
function startOn(machines: string) {
  const started = start([...machines].map((_, at) => at + 1).slice(1));
  for (const [at, each] of started.nodes.entries()) {
    each.machine = machines.charAt(at);
    if (each.machine === "-") started.close.delete(each.nodeId);
  }
  return started;
}

test.each([
  ["abc", [3], 999, true],
  ["abc", [3], 1_000, false],
  ["abc", [2], 0, false],
  ["abbc", [3], 0, false],
  ["abcd", [3], 0, false],
  ["abcd", [3, 4], 0, true],
  ["abc-", [3], 0, true],
  ["aaa", [3], 0, false],
])("on the machines %s, pings of %j from %i ms ago spare node 2: %s", (machines, ids, ms, can) => {
  const { monitor, hear, wait } = startOn(machines);

  hear({}, ids);
  wait(ms);

  expect(monitor.canSpare(2)).toBe(can);
});

test.each([
  ["abc", [2], 0],
  ["abcd", [2, 3], 1],
  ["abbc", [2, 4], 0],
  ["abbc", [3, 4], 0],
  ["aab", [3], 1],
  ["aa", [2], 0],
])("on the machines %s, gaps to %j cost the quorum %i s", (machines, ids, seconds) => {
  const { monitor, hear, pass, noteGaps } = startOn(machines);
  hear();

  noteGaps(ids);
  pass(1);

  expect(monitor.vitals().lateSeconds).toBe(seconds);
});

test.each([
  ["every link loses packets, and one has been lucky", [2, 3, 4, 5], [3, 4, 5], "link"],
  ["only the links to one machine do", [2, 3], [2, 3], undefined],
  ["one node of each machine does", [2, 4], [2, 4], undefined],
])("with two nodes on each machine, if %s", (_, first, later, cause) => {
  const { monitor, hear, pass, noteGaps } = startOn("abbcc");
  hear();

  for (const ids of [first, later])
    pass(4, () => {
      noteGaps(ids);
      hear();
    });

  expect(monitor.unfitness?.cause).toBe(cause);
});

const BAD_LINK = { cause: "link", figure: 7, othersFigure: 0, isRecovering: false } as const;

test.each<[string, number, Partial<Vitals>, string | undefined]>([
  ["on its machine has a bad link", 2, { lateSeconds: 7, unfitness: BAD_LINK }, "link"],
  ["on its machine has no verdict yet", 2, { lateSeconds: 7 }, undefined],
  ["on its machine has only followed it", 2, { lateSeconds: 0, unfitness: BAD_LINK }, undefined],
  ["on its machine has another fault", 2, { lateSeconds: 7, unfitness: HUNG }, undefined],
  ["on another machine has a bad link", 5, { lateSeconds: 7, unfitness: BAD_LINK }, undefined],
])("a node that has seen no loss, if one %s", async (_, nodeId, vitals, cause) => {
  const { monitor, hear, pass } = startOn("aabcde");
  hear();

  hear(vitals, [nodeId]);
  monitor.judge();

  expect(monitor.unfitness?.cause).toBe(cause);
  expect(monitor.vitals().lateSeconds).toBe(0);
  pass(32, hear);
  await nextTurn();
  pass(1, hear);
  expect(monitor.unfitness).toBeUndefined();
});

test("a node does not follow the old verdict of a silent one on its machine", () => {
  const { monitor, hear, wait } = startOn("aabc");
  hear({ lateSeconds: 7, unfitness: BAD_LINK }, [2]);

  wait(1_000);
  hear({}, [3, 4]);
  monitor.judge();

  expect(monitor.unfitness).toBeUndefined();
});

describe("a node's disk", () => {
  test("that hangs for 4 s keeps it from leading until it has been well for 30 s", () => {
    const { monitor, node, logged, reported, hear, pass } = start();
    const stateAfter = (seconds: number) => {
      pass(seconds, hear);
      return [
        monitor.unfitness,
        monitor.isStalled,
        monitor.vitals().doubtsDisk,
        monitor.needsPings,
      ];
    };

    node.writingMs.mockReturnValue(4_000);
    expect(stateAfter(3)).toEqual([undefined, false, true, true]);
    expect(stateAfter(2)).toEqual([HUNG, true, true, true]);
    expect(reported).toEqual({
      NODE_CANNOT_LEAD: [{ node: 1, detail: expect.stringContaining("4 s") }],
    });
    node.writingMs.mockReturnValue(0);
    expect(stateAfter(29)).toEqual([{ ...HUNG, isRecovering: true }, false, true, true]);
    expect(stateAfter(1)[0]).toBeUndefined();
    expect(stateAfter(1)).toEqual([undefined, false, false, false]);
    expect(logged.map((line) => line.split(" ")[3])).toEqual([
      "ineligible",
      "ineligible",
      "eligible",
    ]);
    hear({ unfitness: HUNG }, [3]);
    pass(1);
    expect(reported).toMatchObject({ NODE_CANNOT_LEAD: [{ node: 3 }] });
  });

  test("that was slow stays in doubt for the probation, and a new cause is logged", () => {
    const { monitor, node, logged, hear, pass } = start();
    pass(6, () => {
      hear({ syncMs: 1 });
      monitor.disk.noteProbe();
      monitor.disk.noteWrite(1, 300);
    });
    expect(monitor.vitals()).toMatchObject({ doubtsDisk: true, unfitness: { cause: "disk-slow" } });

    node.writingMs.mockReturnValue(4_000);
    pass(4, () => hear({ syncMs: 1 }));

    expect([monitor.unfitness, logged.length]).toEqual([HUNG, 2]);
  });

  test("that has hung lets it lead when its peers are gone, and its probation still ends", () => {
    const { monitor, node, timers, hear, pass } = start();
    node.writingMs.mockReturnValue(4_000);
    pass(4, hear);

    pass(1, () => hear({ declines: true }));
    expect(monitor.vitals()).toMatchObject({ unfitness: undefined, isOnProbation: true });
    for (const nodeId of [2, 3]) monitor.notePeerChange(stub({ nodeId, cause: "removed" }));
    pass(29);

    expect([monitor.vitals().isOnProbation, timers.size]).toEqual([false, 0]);
  });

  test.each([
    { probes: 0 },
    { probes: 1, doubtsDisk: true },
    { probes: 1, writingMs: 500 },
    { probes: 0, doubtsDisk: true, hasWritten: true },
  ])("is probed in an idle second while any node has a doubt: %j", (row) => {
    const { monitor, node, hear, pass } = start();
    node.probeDisk.mockReturnValue(true);
    node.writingMs.mockReturnValue(row.writingMs ?? 0);
    hear();
    hear({ doubtsDisk: row.doubtsDisk ?? false }, [2]);
    if (row.hasWritten) monitor.disk.noteWrite(1, 1);

    pass(1);
    monitor.disk.noteWrite(1, 300);

    expect(node.probeDisk).toHaveBeenCalledTimes(row.probes);
    expect(monitor.disk.isInDoubt, "a slow probe renews no doubt").toBe(row.probes === 0);
  });
});

describe("a node whose link was bad", () => {
  /** Returns a node in the last second of its probation. Node 2 is near, and node 3 is far. */
  function recover() {
    const started = start();
    const { monitor, pass, noteGaps } = started;
    const hear = () => {
      started.hear({}, [2], 100);
      started.hear({}, [3], 900);
    };
    const spoil = () =>
      pass(6, () => {
        hear();
        noteGaps();
      });
    const passWell = async (seconds: number) => {
      pass(seconds, hear);
      await nextTurn();
      monitor.judge();
      return monitor.unfitness?.isRecovering;
    };
    spoil();
    // The first of the six gaps leaves the window after 14 s, and the last after 19 s.
    pass(18, hear);
    expect(monitor.unfitness).toMatchObject({ cause: "link", isRecovering: false });
    pass(24, hear);
    expect([monitor.unfitness?.isRecovering, monitor.needsPings]).toEqual([true, true]);
    return { ...started, spoil, passWell };
  }

  test("leads again when a quorum has answered within 0.5 s and two round trips", async () => {
    const { node, passWell } = recover();
    node.probeLink.mockResolvedValueOnce(false);

    expect(await passWell(2)).toBeUndefined();
    expect(node.probeLink.mock.calls).toEqual([
      [2, 701],
      [3, 1_500],
    ]);
  });

  test("serves another probation after a failed probe", async () => {
    const { node, passWell } = recover();
    node.probeLink.mockResolvedValueOnce(false).mockResolvedValueOnce(false);

    expect([await passWell(1), await passWell(29), await passWell(1)]).toEqual([
      false,
      false,
      undefined,
    ]);
  });

  test("stays on probation if it relapses during the probe", async () => {
    const { spoil, passWell } = recover();

    spoil();
    await nextTurn();

    expect([await passWell(42), await passWell(1)]).toEqual([true, undefined]);
  });

  test("needs no probe if no peer lives", () => {
    const { monitor, nodes, pass } = recover();
    for (const each of nodes) each.isAlive = false;

    pass(1);

    expect(monitor.vitals().isOnProbation).toBe(false);
  });
});
