import type { Handler } from "./sim-attempt.ts";

/** Money that moves from one account to another; with it all accounts add up to 0. */
export interface Transfer {
  readonly name: string;
  readonly from: string;
  readonly to: string;
  readonly amount: number;
}

/** What an account has received in all, by the name of the transfer. */
export type Moves = Readonly<Record<string, number>>;

/** Name of the state in which an account keeps its moves. */
export const MOVES = "moves";

const account = (key: string) => ({ service: "Account", handler: "add", key });

/** One leg is a send and the other a call, so that both kinds of messages are needed. */
const transfer: Handler = async (attempt, input) => {
  const { name, from, to, amount } = input as Transfer;
  await attempt.send(account(from), { name, amount: -amount });
  await attempt.value(await attempt.call(account(to), { name, amount }));
  return name;
};

const add: Handler = async (attempt, input) => {
  const { name, amount } = input as { readonly name: string; readonly amount: number };
  const moves = ((await attempt.get(MOVES)) ?? {}) as Moves;
  await attempt.set(MOVES, { ...moves, [name]: (moves[name] ?? 0) + amount });
  return Object.keys(moves).length + 1;
};

/** The same with a timer and an awakeable between the legs. */
const slowTransfer: Handler = async (attempt, input) => {
  const { name, from, to, amount } = input as Transfer;
  await attempt.value(await attempt.call(account(from), { name, amount: -amount }));
  const { id, awaited } = attempt.awakeable();
  await attempt.send({ service: "Resolver", handler: "resolve" }, id, amount % 250);
  await attempt.value(awaited);
  await attempt.value(await attempt.sleep(amount % 300));
  await attempt.send(account(to), { name, amount });
  return name;
};

/** The same as a workflow, which waits for a promise between the legs. */
const approvedTransfer: Handler = async (attempt, input) => {
  const { name, from, to, amount } = input as Transfer;
  await attempt.send(account(from), { name, amount: -amount });
  await attempt.send({ service: "Flow", handler: "signal", key: attempt.key }, null, amount);
  await attempt.value(await attempt.promise("approved", "get"));
  await attempt.value(await attempt.call(account(to), { name, amount }));
  return name;
};

/** The same without any answer: messages flow in one direction only. */
const sentTransfer: Handler = async (attempt, input) => {
  const { name, from, to, amount } = input as Transfer;
  await attempt.send(account(from), { name, amount: -amount });
  await attempt.send(account(to), { name, amount });
};

/** Handlers by `service/handler`. */
export const BANK_HANDLERS: ReadonlyMap<string, Handler> = new Map<string, Handler>([
  ["Bank/transfer", transfer],
  ["Account/add", add],
  ["Ledger/append", sentTransfer],
  ["Program/run", slowTransfer],
  ["Resolver/resolve", (attempt, id) => attempt.resolveAwakeable(id as string, true)],
  ["Flow/run", approvedTransfer],
  ["Flow/signal", (attempt) => attempt.completePromise("approved", true)],
]);
