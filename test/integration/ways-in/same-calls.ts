/** Sends the same limited, grouped and scoped calls through one way in, and checks the outcome. */
import type { ExpectStatic } from "vitest";
import type { Sent, Ways } from "./handlers.ts";

/** The status with which Stet has refused a call, or `OK`. */
export type Heard = number;
export const OK = 0;

/** A sender learns some outcomes only later, from a result. */
export type Outcome = Heard | (() => Promise<Heard>);

export interface Way {
  /** Sends calls in their order, and resolves when Stet has accepted or refused each. */
  send(calls: readonly Sent[]): Promise<readonly Outcome[]>;
  /** As in the manual's table "Ways in". */
  readonly refusesOverLimit: "until its start" | "on arrival" | "never";
  /** Calls of this way have ids that are fixed, and reach a group in no order. */
  readonly isUnordered?: true;
  readonly hasNoScopes?: true;
  /** The way sends binary protobuf, in which 0 is the same as a field that is not set. */
  readonly isBinary?: true;
}

const EDITS = [1, 2, 3, 4, 5];
const PAGES = ["a", "b", "c", "d"];

const hear = (outcomes: readonly Outcome[]) =>
  Promise.all(outcomes.map((each) => (typeof each === "number" ? each : each())));

/** Sends 0 in a plain field of the contract, as a cost and as a part of a group's name. */
export async function sendZeros(name: string, way: Way, ways: Ways, expect: ExpectStatic) {
  const [payer, member] = [`${name}-free`, `${name}-zero`];
  const send = (handler: Sent["handler"], user_id: string, amount: number) =>
    way.send([{ handler, input: { user_id, amount } }]);
  const expectRuns = (user: string, amounts: readonly number[]) =>
    expect.poll(() => ways.runsOf(user), { interval: 20 }).toEqual(amounts);

  // The free call takes nothing from the budget, so the whole budget fits after it.
  expect(await hear(await send("spend", payer, 0))).toEqual([OK]);
  await expectRuns(payer, [0]);
  expect(await hear(await send("spend", payer, 1_000))).toEqual([OK]);
  await expectRuns(payer, [0, 1_000]);

  const holder = await send("numbered", member, 0);
  await expectRuns(member, [0]);
  const second = await send("numbered", member, 0);
  if (way.isBinary) await expectRuns(member, [0, 0]);
  else expect(await hear(second)).toEqual([409]);
  ways.release(member);
  expect(await hear(holder)).toEqual([OK]);
}

export async function sendSameCalls(name: string, way: Way, ways: Ways, expect: ExpectStatic) {
  const { refusesOverLimit } = way;
  const call = (handler: Sent["handler"], user: string, amount: number): Sent => ({
    handler,
    input: { user_id: `${name}-${user}`, amount },
  });
  const expectRuns = (user: string, amounts: readonly number[]) =>
    expect.poll(() => ways.runsOf(`${name}-${user}`), { interval: 20 }).toEqual(amounts);
  const overLimit = refusesOverLimit === "never" ? OK : 429;

  // One tenant's cost can never fit, and its budget gets spent. The other tenant goes on.
  const first = await way.send([call("spend", "ada", 1_000_000), call("spend", "ada", 1_000)]);
  expect(await hear(first)).toEqual([400, OK]);
  await expectRuns("ada", [1_000]);
  const second = await way.send([call("spend", "ada", 500), call("spend", "bob", 10)]);
  expect(await hear(second)).toEqual([overLimit, OK]);
  await expectRuns("bob", [10]);

  // A call waits for longer than its rule allows, and a singleton is busy.
  const holders = await way.send([call("slow", "slow", 1), call("only", "only", 1)]);
  await Promise.all([expectRuns("slow", [1]), expectRuns("only", [1])]);
  const late = await way.send([call("slow", "slow", 2), call("only", "only", 2)]);

  const edits = EDITS.flatMap((edit) => PAGES.map((page) => call("edit", page, edit)));
  if (way.isUnordered === undefined) {
    expect(new Set(await hear(await way.send(edits)))).toEqual(new Set([OK]));
    const lastOf = (page: string) => ways.runsOf(`${name}-${page}`).at(-1);
    await expect.poll(() => PAGES.map(lastOf), { interval: 20 }).toEqual([5, 5, 5, 5]);
  }

  const isLateRefusal = refusesOverLimit === "until its start";
  expect(await hear(late)).toEqual([isLateRefusal ? 429 : OK, 409]);
  for (const user of ["slow", "only"]) ways.release(`${name}-${user}`);
  expect(await hear(holders)).toEqual([OK, OK]);
  await expectRuns("slow", isLateRefusal ? [1] : [1, 2]);

  if (way.hasNoScopes === undefined) {
    const scope = `t-${name}`;
    await ways.setRule(scope, { budgets: ["1/1mo"], when_spent: "refuse" });
    const inScope = (amount: number) => way.send([{ ...call("scoped", "scoped", amount), scope }]);
    expect(await hear(await inScope(1))).toEqual([OK]);
    await expectRuns("scoped", [1]);
    expect(await hear(await inScope(2))).toEqual([overLimit]);
    await ways.setRule(scope, { budgets: ["9/1mo"] });
    await expectRuns("scoped", overLimit === OK ? [1, 2] : [1]);
  }

  // A record that was confirmed runs as soon as its budget allows, and a refused call never does.
  await ways.setRule(`budget/${name}-ada`, { budgets: ["9000000tokens/1mo"] });
  await expectRuns("ada", overLimit === OK ? [1_000, 500] : [1_000]);
  await expectRuns("only", [1]);
}
