import { expect, test, vi } from "vitest";
import { NODE_LOST, NODE_STOPPED } from "#core/journal/index";
import { errorFingerprint } from "#core/model/index";
import { ASK, failed } from "#fixtures/limit-events";
import { local, output, PIN, run, runResult } from "#fixtures/partition-commands";
import {
  type AttemptReport,
  AttemptReports,
  isOfAttempt,
} from "#runtime/partition/leadership/attempt-reports";
import { ProposalBacklog } from "#runtime/partition/leadership/proposal-backlog";
import { stub } from "../../../stub.ts";

const id = local("a");

/** Begins the leadership 10. */
function lead(format = 7, encryption?: object) {
  const node = { format, accepts: true, heldBytes: 0 };
  const log: AttemptReport[] = [];
  const callbacks: (() => void)[] = [];
  const [reportApplied, onStepsCutOff] = [vi.fn(), vi.fn()];
  const holdReports = (bytes: number) => {
    node.heldBytes += bytes;
  };
  const invoker = {
    reportApplied,
    holdReports,
    releaseReports: (bytes: number) => holdReports(-bytes),
  };
  function propose(command: AttemptReport, onApplied: () => void) {
    if (!node.accepts) return false;
    log.push(command);
    callbacks.push(onApplied);
    return true;
  }
  const backlog = new ProposalBacklog(() => true);
  const services = {
    invoker,
    format: () => node.format,
    precompress: () => Promise.resolve(),
    encryption: () => encryption,
    metrics: { onStepsCutOff },
  };
  const reports = new AttemptReports(
    stub({ store: { appliedIndex: 9 }, services, propose }),
    backlog,
  );
  const report = (event = output()) => reports.report(id, 3, [event], { scope: undefined });
  return {
    reports,
    report,
    node,
    log,
    backlog,
    reportApplied,
    onStepsCutOff,
    applyNext: () => callbacks.shift()?.(),
  };
}

test("reports can be forwarded once they have numbers, and all others are applied", () => {
  const { reports, report, node, log, applyNext, reportApplied } = lead(6);
  const seen = [reports.mayForward];
  report();
  node.format = 7;

  for (const act of [report, applyNext, applyNext]) {
    act();
    seen.push(reports.mayForward);
  }

  expect(seen).toEqual([false, false, true, true]);
  expect(log).toMatchObject([
    { leadership: undefined, sequence: undefined },
    { leadership: 10, sequence: 1 },
  ]);
  expect(reportApplied.mock.calls).toEqual(Array(2).fill([id, 3]));
});

test("reports that wait for the log keep their order, and hold their bytes until then", () => {
  const { report, node, log, backlog } = lead();
  node.accepts = false;
  report();
  backlog.wake();
  expect(node.heldBytes).toBeGreaterThan(0);

  node.accepts = true;
  report();
  backlog.wake();

  expect([log.map(({ sequence }) => sequence), node.heldBytes]).toEqual([[1, 2], 0]);
});

test.each([
  ["result", runResult(1, "x".repeat(2e6))],
  ["command", { ...run(1), body: new Uint8Array(2e6) }],
])("a large %s waits for its compression, and later reports wait behind it", async (_, event) => {
  const { reports, report, node, log } = lead();
  report(event);
  report();
  expect([log.length, reports.areWaiting]).toEqual([0, true]);

  await Promise.resolve();

  expect(log.map(({ sequence }) => sequence)).toEqual([1, 2]);
  expect([node.heldBytes, reports.areWaiting]).toEqual([0, false]);
});

test("after the leadership, waiting and new reports are forwarded", () => {
  const { reports, report, node, backlog } = lead();
  const forward = vi.fn();
  node.accepts = false;
  report();

  reports.forwardThrough(stub({ forward }));
  backlog.clear();
  report();

  expect([forward.mock.calls.flat(), node.heldBytes]).toMatchObject([
    [{ sequence: 1 }, { sequence: 2 }],
    0,
  ]);
});

test("only the failure of a stopping node stays unencrypted", () => {
  const { report, log } = lead(7, { events: () => ["encrypted"] });

  report({ kind: "fail-attempt", cause: NODE_STOPPED });
  report(failed());

  expect(log.flatMap(({ events }) => events)).toMatchObject([{ cause: NODE_STOPPED }, "encrypted"]);
});

test.each([
  [9, 1, true],
  [9, 10, false],
  [10, undefined, false],
])(
  "a call with the token %i and a report of %s is inherited: %s",
  (token, leadership, expected) => {
    expect(lead().reports.isInherited(stub({ token, leadership }))).toBe(expected);
  },
);

const LOST = [{ kind: "fail-attempt", cause: NODE_LOST, isOwnEvent: true }];

test.each([
  ["no open step", undefined, 7, 0, undefined, 1, [[]]],
  ["open steps", "node-lost", 7, 2, undefined, 1, [LOST]],
  ["an earlier loss", "node-lost", 7, 2, errorFingerprint(NODE_LOST), 1, [LOST]],
  ["a stop", "shutdown", 7, 2, errorFingerprint(NODE_STOPPED), 1, [[]]],
  ["another failure", undefined, 7, 2, "500//no", 1, [[]]],
  ["a suspension", undefined, 7, 2, undefined, undefined, [[]]],
  ["open steps in format 6", "leadership", 6, 2, undefined, undefined, []],
])(
  "a fence after %s gives the cause %s",
  async (_, cause, format, openSteps, lastEvent, leadership, events) => {
    const { reports, log, applyNext, onStepsCutOff } = lead(format);

    const fenced = reports.fence(id, { token: 3, leadership, inherited: { openSteps, lastEvent } });
    applyNext();
    await fenced;

    expect([log.map((it) => it.events), log.filter(isOfAttempt)]).toEqual([events, []]);
    expect(onStepsCutOff.mock.calls).toEqual(cause ? [[2, cause]] : []);
  },
);

test("a leader's own call needs no fence", () => {
  expect(
    lead().reports.fence(id, { token: 10, leadership: 10, inherited: undefined }),
  ).toBeUndefined();
});

test("a request to the limits is no part of an attempt", () => {
  expect([ASK, PIN].map((event) => isOfAttempt(stub({ events: [event] })))).toEqual([false, true]);
});

test("a pause is on its way under its token, until its own report is applied", () => {
  const { reports, report, applyNext } = lead();
  const pause = (token: number) => reports.report(id, token, [stub({ kind: "pause" })], stub({}));
  const tokens = () => [3, 4].filter((token) => reports.hasPause(id, token));

  const acts = [report, () => pause(3), applyNext, () => pause(4), applyNext, applyNext];
  const seen = acts.map((act) => {
    act();
    return tokens();
  });

  expect(seen).toEqual([[], [3], [3], [4], [4], []]);
});
