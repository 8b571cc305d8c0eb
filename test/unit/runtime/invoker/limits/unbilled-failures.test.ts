import { expect, test } from "vitest";
import {
  type JudgedFailure,
  judgeFailure,
  type Verdict,
} from "#runtime/invoker/limits/unbilled-failures";
import { GRANT, ID } from "../parts.ts";

type Given = Partial<JudgedFailure> & { earlier?: number; isolatesFailures?: boolean };

const [OWN, NONE, PERMIT] = [
  "stet.unbilled=inv_a.handler",
  "stet.unbilled=inv_a.none",
  "stet.unbilled=inv_a.429",
];
const REFUND = { word: "" };
const refund = (concerns: string) => ({ rejection: { word: "", concerns } });
const first = (delayMs?: number) => ({
  rejection: { word: "429", delayMs },
  delayMs: delayMs ?? 0,
  isFree: true,
});

test.each<[string, Given, Verdict, number]>([
  ["a429 4290 é429", { retryDelayMs: 1_000 }, {}, 0],
  ["429", { idle: "mismatch" }, { rejection: REFUND }, 0],
  ["broken", { idle: "before-steps" }, refund("steps"), 0],
  ["broken", { idle: "before-steps", isolatesFailures: false }, {}, 0],
  [OWN, { retryDelayMs: 999 }, refund("handler"), 0],
  [PERMIT, { retryDelayMs: 1_000 }, refund("inv_a.429"), 1],
  ["stet.unbilled=inv_b.handler", {}, {}, 0],
  [
    `${OWN} ${NONE} ${PERMIT}`,
    {},
    { rejection: { word: "", concerns: "handler", spared: ["inv_a.429"] } },
    0,
  ],
  [`${OWN} ${PERMIT}`, { isolatesFailures: false }, { rejection: REFUND }, 0],
  ["429", { retryDelayMs: 999 }, first(), 1],
  ["1429 (429)", { retryDelayMs: 1_000 }, first(1_000), 1],
  ["429 retry-after: 2", { retryDelayMs: 1_000 }, first(2_000), 1],
  ["429 retry-after: 2", { retryDelayMs: 2_000.5 }, first(2_001), 1],
  ["429 retry-after: 3601", {}, first(3_600_000), 1],
  [`429 ${NONE}`, {}, { ...refund("none"), delayMs: 1_000, isFree: true }, 1],
  ["429", { earlier: 3 }, { rejection: REFUND, delayMs: 8_000, isFree: true }, 4],
  ["429", { earlier: 19 }, { rejection: REFUND, delayMs: 60_000, isFree: true }, 20],
  ["429", { earlier: 20 }, { delayMs: 0, isFree: false }, 21],
  [
    `429 ${OWN}`,
    { earlier: 20, retryDelayMs: 1_500 },
    { ...refund("handler"), delayMs: 1_500, isFree: false },
    21,
  ],
])("the failure %j with %j means %j", (message, given, verdict, rejectionCount) => {
  const { earlier = 0, isolatesFailures = true } = given;
  const call = { invocationId: ID, rejectionCount: earlier };
  const grant = { ...GRANT, backOffOn: ["429"], isolatesFailures };

  const { isCounted, ...judged } = judgeFailure({ ...given, message }, { grant, call, nowMs: 0 });

  expect([judged, earlier + (isCounted ? 1 : 0)]).toEqual([verdict, rejectionCount]);
});
