import { expect, test } from "vitest";
import {
  type FreedPermits,
  noteBillableStep,
  reportStepEnd,
  returnPermit,
  returnTicketsOnFailure,
  returnTicketsOnPause,
} from "#core/state-machine/flow-control/returns";
import { tokens } from "#fixtures/limit-events";
import { type CallRows, held, ID, oneCall, permit, reserved } from "./one-call.ts";

const STEP = { freesOnBackOff: true };
/** Ticket 1 is the handler's. 2 to 4 are of permits, 5 and 6 pay again, 7 and 8 are not in use. */
const CLAIMS = {
  tickets: [
    held(1, "run"),
    held(2, "permit", { permit: "step" }),
    held(3, "permit", { permit: "plain" }),
    held(4, "permit", { permit: "far" }, "n"),
    held(5, "charge"),
    held(6, "charge", {}, "n"),
    held(7, "kept"),
    held(8, "run", { state: "asked" }),
  ],
  permits: [permit("step", STEP), permit("plain"), permit("far", { path: "n" })],
  reservations: [reserved(1), reserved(2, "step"), reserved(3, "plain"), reserved(4, "far")],
};

type Call = ReturnType<typeof oneCall>;
const numbersOf = (call: Call, selects: (report: ReturnType<Call["reports"]>[number]) => boolean) =>
  call
    .reports()
    .filter(selects)
    .map(({ number }) => number);
const paidOf = (call: Call) => call.claims().permits.map(({ paidMs }) => paidMs);

function fail(note: object, rows: CallRows = {}, frees: FreedPermits = "none") {
  const call = oneCall({ ...rows, claims: { ...CLAIMS, ...rows.claims } });
  returnTicketsOnFailure(call.turn, ID, { freesSlots: false, neverStarted: false, ...note }, frees);
  return call;
}

test.each([
  [undefined, [1, 2, 3, 4, 5, 6]],
  ["handler", [1]],
  ["step", [2, 5]],
  ["far", [4, 6]],
  ["none", []],
])("a refusal that concerns %s reaches the tickets %j", (concerns, numbers) => {
  const error = { word: "429", delayMs: 7, concerns };
  const call = oneCall({ claims: CLAIMS });

  reportStepEnd(call.turn, ID, error);

  const outcome = { kind: "rejected", word: "429", delayMs: 7 };
  expect(call.reports()).toMatchObject(
    numbers.map((number) => ({ number, outcome, ends: false, hasStarted: true })),
  );
  expect(numbersOf(fail(error), (it) => it.outcome?.kind === "rejected")).toEqual(numbers);
});

test("an ordinary failure is no refusal, and the retry owes its start", () => {
  const call = fail({});

  expect(numbersOf(call, (it) => it.outcome?.kind === "failed")).toEqual([1, 2, 3, 4, 5, 6]);
  expect(call.claims().owesStart).toBe(true);
});

test.each([
  [{}, []],
  [{ word: "" }, [1, 2, 3, 4]],
  [{ word: "", concerns: "plain" }, [1, 3]],
  [{ word: "", concerns: "plain", spared: ["far"] }, [1, 3, 4]],
  [{ concerns: "steps" }, [2]],
])("a failure with %j refunds the tickets %j", (note, numbers) => {
  expect(numbersOf(fail(note), (it) => it.settlements.length > 0)).toEqual(numbers);
});

test("a failure refunds a permit under which no step was announced", () => {
  const call = fail(
    {},
    { claims: { permits: [permit("step", { isUnused: true }), permit("far")] } },
  );

  expect(call.reports().flatMap((it) => it.settlements)).toMatchObject([
    {
      grantedMs: 20,
      used: [
        ["calls", 0],
        ["tokens", 0],
      ],
    },
  ]);
});

test.each([
  ["has", undefined, []],
  ["still waits for", 3, [2]],
])("a lost attempt that %s an unused permit (%s) refunds %j", (_, completionId, numbers) => {
  const permits = [permit("step", { isUnused: true, completionId })];

  const call = fail({ mayLackSteps: true }, { claims: { permits } });

  expect(numbersOf(call, (it) => it.settlements.length > 0)).toEqual(numbers);
});

test.each([
  ["none", [5, 6]],
  ["of-steps", [2, 5, 6]],
  ["after-refusal", [2, 3, 5, 6]],
] as const)("a back-off that frees %s ends the tickets %j", (frees, numbers) => {
  expect(numbersOf(fail({}, {}, frees), (it) => it.ends)).toEqual(numbers);
});

test.each([
  [{}, 20],
  [{ claims: { owesStart: true } }, undefined],
  [{ claims: { awaited: 8 } }, undefined],
  [{ isFormat6: true }, undefined],
])("after a failure or pause with %j, a step's permit is paid since %s", (rows: CallRows, ms) => {
  const paused = oneCall({ ...rows, claims: { ...CLAIMS, ...rows.claims } });

  returnTicketsOnPause(paused.turn, ID);

  expect([paused, fail({}, rows)].map(paidOf)).toEqual(Array(2).fill([ms, undefined, undefined]));
  expect(paused.claims().owesStart).toBe(true);
  expect(numbersOf(paused, (it) => it.outcome === undefined)).toEqual([8]);
});

test.each([{ neverStarted: true }, { word: "" }])(
  "a failure with %j keeps an earlier payment",
  (note) => {
    expect(
      paidOf(fail(note, { claims: { permits: [permit("step", { ...STEP, paidMs: 5 })] } })),
    ).toEqual([5]);
  },
);

test("a ticket that never started gets no settlement, since its coordinator refunds it", () => {
  const claims = { tickets: [held(1, "run", { state: "granted" })], reservations: [reserved(1)] };

  expect(fail({ neverStarted: true, word: "" }, { claims }).reports()).toMatchObject([
    { settlements: [] },
  ]);
});

test.each([
  [false, [1]],
  [true, []],
])(
  "a step's end starts what a retry has paid for, but not in format 6 (%s)",
  (isFormat6, numbers) => {
    const granted = { state: "granted" };
    const tickets = [held(1, "charge", granted), held(2, "charge"), held(3, "run", granted)];
    const call = oneCall({ isFormat6, claims: { tickets } });

    reportStepEnd(call.turn, ID, undefined);

    expect(numbersOf(call, (it) => it.hasStarted)).toEqual(numbers);
  },
);

test("a step's end clears the earlier payment of each permit that was paid again", () => {
  const permits = ["step", "unpaid"].map((name) => permit(name, { paidMs: 5 }));
  const call = oneCall({ claims: { ...CLAIMS, permits } });

  reportStepEnd(call.turn, ID, undefined);

  expect(paidOf(call)).toEqual([undefined, 5]);
});

test.each([
  [undefined, false, 1],
  [1, false, 2],
  [2, false, 2],
  [undefined, true, undefined],
])(
  "billable steps are counted up to 2, from format 7 on (%#)",
  (billableSteps, isFormat6, count) => {
    const call = oneCall({ isFormat6, claims: { billableSteps } });

    noteBillableStep(call.turn, ID);

    expect(call.claims().billableSteps).toBe(count);
  },
);

test.each([
  ["handler", 1, undefined, tokens(0)],
  ["handler", 2, undefined, []],
  ["handler", 1, "step", []],
  ["none", 1, undefined, []],
])(
  "a call has used nothing only if its own single step is refused (%#)",
  (concerns, billableSteps, owner, used) => {
    const call = oneCall({ claims: { billableSteps, reservations: [reserved(1, owner)] } });

    reportStepEnd(call.turn, ID, { word: "", concerns });

    expect(call.claims().used).toEqual(used);
  },
);

const [OWN, SHARED] = [[reserved(5, "step")], [reserved(5, "other"), reserved(5, "step")]];

// The last column has the tokens that each grant has used: 7 is the earlier one, 50 the retry's.
test.each([
  ["a first run", undefined, "granted", SHARED, 3, [2, 5], { 50: 3 }],
  ["a quick replay", 7, "granted", OWN, undefined, [2, 5], { 50: 0 }],
  ["a slow replay", 7, "started", OWN, 3, [2, 5], { 7: 3, 50: 0 }],
  ["a step that is given up", 7, "started", OWN, undefined, [2, 5], {}],
  ["a replay beside another permit", 7, "granted", SHARED, 3, [2], { 7: 3, 50: 0 }],
  ["a replay that was not paid for", 7, "started", [reserved(5, "other")], undefined, [2], {}],
  ["a step whose charge has ended", 7, undefined, OWN, undefined, [2], {}],
])("a release after %s settles only real work", (_, paidMs, state, paid, used, ended, usage) => {
  const others = [
    held(1, "run"),
    held(6, "charge", {}, "n"),
    held(2, "permit", { permit: "step" }),
  ];
  const tickets = state ? [...others, held(5, "charge", { state })] : others;
  const call = oneCall({ claims: { tickets, reservations: [reserved(1), ...paid] } });

  returnPermit(call.turn, ID, permit("step", { paidMs }), used ? tokens(used) : []);

  const settled = call.reports().flatMap((it) => it.settlements);
  expect(Object.fromEntries(settled.map((it) => [it.grantedMs, it.used.at(-1)?.[1]]))).toEqual(
    usage,
  );
  expect(numbersOf(call, (it) => it.ends)).toEqual(ended);
});
