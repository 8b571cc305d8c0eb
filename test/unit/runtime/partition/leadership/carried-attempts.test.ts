import { expect, test, vi } from "vitest";
import { ServerError } from "#core/errors/index";
import { COMMAND_TYPES, encodeCompletion, NOTIFICATION_TYPES } from "#core/model/index";
import type { Effect } from "#core/state-machine/index";
import { local, output } from "#fixtures/partition-commands";
import type { AttemptReport } from "#runtime/partition/leadership/attempt-reports";
import { CarriedAttempts } from "#runtime/partition/leadership/carried-attempts";
import type { PartitionStore } from "#runtime/partition-store/index";
import { stub } from "../../../stub.ts";
import { virtualTime } from "../../../virtual-time.ts";

const [A, B] = [local("a"), local("b")];
const reportOf = (sequence: number, invocationId = A, events = [output()]): AttemptReport => ({
  kind: "attempt-event",
  invocationId,
  token: 3,
  sequence,
  events,
});

const [stepResult, sleepResult] = [NOTIFICATION_TYPES.run, NOTIFICATION_TYPES.sleep].map(
  (type) => ({
    type,
    body: encodeCompletion(type, 7, { kind: "void" }),
  }),
);

function storeOf(status: object | undefined, entries: readonly unknown[] = []) {
  const journals = { index: () => ({ entry: (index: number) => entries[index] }) };
  const state = { invocations: { get: () => status }, journals };
  return stub<PartitionStore>({ readStored: (query: (it: object) => unknown) => query(state) });
}

/** The invoker carries the attempt of `A`. */
function follow(decryptor?: object) {
  const time = virtualTime();
  const invoker = {
    carried: {
      of: (partitionId: number) => (partitionId === 0 ? [A] : []),
      has: (id: string) => id === A,
      count: 1,
    },
    holdReports: vi.fn(),
    releaseReports: vi.fn(),
    reportApplied: vi.fn(),
    cutOff: vi.fn(),
    abort: vi.fn(),
    notify: vi.fn(),
  };
  const forward = vi.fn(async (_partitionId: number, _report: AttemptReport) => ({ kind: "done" }));
  const carried = new CarriedAttempts(
    0,
    stub({ clock: time, scheduler: time, invoker, forward, encryption: () => ({ decryptor }) }),
  );
  return {
    carried,
    invoker,
    forward,
    pass: time.pass,
    sent: () => forward.mock.calls.map(([, it]) => it.sequence),
  };
}

test("the reports of attempts travel in order, and are listed until they are applied", async () => {
  const { carried, invoker, pass, sent } = follow();

  carried.begin([reportOf(1), reportOf(2), reportOf(3, B), reportOf(4, B, [])], 10);
  expect([carried.ids(), carried.hasReports, sent()]).toEqual([[A, B], true, []]);
  await pass();

  expect([carried.ids(), carried.hasReports, sent()]).toEqual([[A], false, [1, 3, 2]]);
  expect(invoker.reportApplied.mock.calls).toEqual([A, B, A].map((id) => [id, 3]));
  expect(invoker.releaseReports.mock.calls).toEqual(invoker.holdReports.mock.calls);
  expect(invoker.cutOff).not.toHaveBeenCalled();
});

test.each([
  [{ kind: "command", type: COMMAND_TYPES.run }, [A, B]],
  [{ kind: "run-completion", result: { kind: "void" } }, [A, B]],
  [{ kind: "command", type: COMMAND_TYPES.sleep }, [A]],
])("an open attempt may have a step, and an ended one only by its reports (%#)", (event, ids) => {
  const { carried } = follow();
  const events = [output(), { ...output(), ...event } as ReturnType<typeof output>];

  carried.begin([reportOf(1, B), reportOf(2, B, events)], 10);

  expect(carried.idsWithSteps()).toEqual(ids);
});

test("an attempt whose report comes too late is cut off, and sends no more", async () => {
  const { carried, invoker, forward, pass, sent } = follow();
  forward.mockResolvedValue({ kind: "not-found" });

  carried.begin([reportOf(1), reportOf(2), reportOf(3, B)], 10);
  await pass();

  expect([sent(), new Set(invoker.cutOff.mock.calls.flat())]).toEqual([[1, 3], new Set([A])]);
});

test.each([
  ["PARTITION_UNAVAILABLE", 1_000],
  ["PARTITION_OVERLOADED", 100],
] as const)("after %s a report is sent every %i ms, for an hour", async (code, pauseMs) => {
  const { carried, invoker, forward, pass, sent } = follow();
  forward.mockRejectedValue(new ServerError(code, "no"));
  carried.begin([reportOf(1)], 10);
  await pass();

  vi.setSystemTime(3_600_000 - 2 * pauseMs);
  await pass(2 * pauseMs);

  expect([sent(), invoker.cutOff.mock.calls]).toEqual([[1, 1], [[A]]]);
});

test("a closed replica cuts its attempts off, and sends nothing", async () => {
  const { carried, invoker, pass, sent } = follow();
  carried.begin([reportOf(1)], 10);

  carried.close();
  carried.forward(reportOf(2, B));
  expect([carried.ids(), invoker.cutOff.mock.calls]).toEqual([[A], [[A]]]);
  await pass();

  expect(sent()).toEqual([]);
});

const EFFECTS = [
  stub<Effect>({ kind: "set-timer" }),
  ...[B, A].map((invocationId) =>
    stub<Effect>({ kind: "notify", invocationId, token: 3, entryIndex: 1, entry: "stored" }),
  ),
];

test.each([
  ["as it is", undefined, [[A, 3, 1, "stored"]], []],
  ["decrypted", { entry: () => "plain" }, [[A, 3, 1, "plain"]], []],
  ["or ends if that is unreadable", { entry: () => JSON.parse("") }, [], [[A]]],
])("a carried attempt gets its notification %s", (_, decryptor, notified, aborted) => {
  const { carried, invoker } = follow(decryptor);
  carried.begin([], 10);

  carried.dispatch(EFFECTS);

  expect([invoker.notify.mock.calls, invoker.abort.mock.calls, carried.ids()]).toEqual([
    notified,
    aborted,
    [A],
  ]);
});

test("a replica leaves the invoker alone once that carries nothing", () => {
  const { carried, invoker } = follow();
  carried.begin([], 10);
  invoker.carried.count = 0;
  carried.dispatch([]);

  carried.dispatch(EFFECTS);
  carried.abandon();

  expect([carried.ids(), invoker.notify.mock.calls, invoker.cutOff.mock.calls]).toEqual([
    [],
    [],
    [],
  ]);
});

test.each([true, false])("before an image, an attempt that replays (%s) ends", (isReplaying) => {
  const { carried, invoker } = follow();
  Object.assign(invoker, { streamOf: () => ({ isReplaying }) });
  carried.begin([], 10);

  carried.beforeImage();

  expect(invoker.cutOff.mock.calls).toEqual(isReplaying ? [[A]] : []);
});

test.each([
  ["is as this leader left it", { kind: "invoked", token: 10, leadership: 10 }, false],
  ["has no report yet", { kind: "invoked", token: 3 }, false],
  ["was resumed", { kind: "invoked", token: 11 }, true],
  ["has a later leader's report", { kind: "invoked", token: 3, leadership: 11 }, true],
  ["has ended", { kind: "completed" }, true],
  ["is gone", undefined, true],
])("if in an image a call %s, its attempt is cut off or goes on", async (_, status, isCutOff) => {
  const { carried, invoker } = follow();
  Object.assign(invoker, { streamOf: () => undefined });
  carried.begin([], 10);

  await carried.afterImage(storeOf(status));

  expect(invoker.cutOff.mock.calls).toEqual(isCutOff ? [[A]] : []);
});

test.each([
  [true, [[A, 3, 4, sleepResult]], [[A, 3, 3, 7]]],
  [
    false,
    [
      [A, 3, 3, stepResult],
      [A, 3, 4, sleepResult],
    ],
    [],
  ],
])(
  "an attempt gets what an image has skipped (acknowledgements: %s)",
  async (takesRunAcks, notified, acknowledged) => {
    const { carried, invoker } = follow();
    const [acknowledgeRun, endAfterStep] = [vi.fn(), vi.fn()];
    const streamOf = () => ({ nextEntryIndex: 2, takesRunAcks });
    Object.assign(invoker, { streamOf, acknowledgeRun, endAfterStep });
    const entries = [
      sleepResult,
      sleepResult,
      { type: COMMAND_TYPES.run },
      stepResult,
      sleepResult,
    ];
    const status = { kind: "invoked", token: 3, isPausing: true, journal: { length: 5 } };
    carried.begin([], 10);

    await carried.afterImage(storeOf(status, entries));

    expect([invoker.notify.mock.calls, acknowledgeRun.mock.calls]).toEqual([
      notified,
      acknowledged,
    ]);
    expect(endAfterStep.mock.calls).toEqual([[A, 3]]);
  },
);
