/** A shop for the official SDK. Each order moves one coin, and waits halfway. */
import * as restate from "@restatedev/restate-sdk";
import { serveServices } from "./serve-services.ts";

export const BALANCE = 100;
export const WAYS = [
  "sleep",
  "awakeable",
  "promise",
  "call",
  "attach",
  "backoff",
  "pause",
] as const;

export interface Order {
  /** `step` waits inside a step, and `long` has a journal of several megabytes. */
  readonly way: (typeof WAYS)[number] | "step" | "long";
  readonly from: string;
  readonly to: string;
  readonly sleepMs: number;
}

/** What the shop has done outside of its server. */
export class Ledger {
  /** The steps of each order, each with the random number that the handler had. */
  readonly steps = new Map<string, string[]>();
  readonly awakeables = new Map<string, string>();
  /** The customers that each till has served, in order. */
  readonly served = new Map<string, number[]>();
  /** Orders that back off or pause fail until they are in here. */
  readonly mended = new Set<string>();
  readonly slowStep = Promise.withResolvers<void>();
  attemptCount = 0;
}

const json = restate.serde.json as restate.Serde<unknown>;

function add<T>(lists: Map<string, T[]>, key: string, item: T): void {
  lists.set(key, [...(lists.get(key) ?? []), item]);
}

function to(service: string, method: string, parameter: unknown, key = "") {
  return { service, method, key, parameter, inputSerde: json, outputSerde: json };
}

/** The comparison must not stumble over values that the two servers might print differently. */
async function keepOddValues(context: restate.ObjectContext) {
  const values = ["", "efbbbf31", "ff00fe", "610062", "eda080", "f09f9880", "31".repeat(70_000)];
  for (const hex of values)
    context.set(`'"\0${hex.slice(0, 8)}`, Buffer.from(hex, "hex"), restate.serde.binary);
  for (const name of ["twin", "\ufefftwin", "gone"]) context.set(name, name);
  context.clear("gone");
  await context.stateKeys();
  const { id, promise } = context.awakeable();
  context.rejectAwakeable(id, "no");
  await promise.catch(String);
  await context.sleep(1, "nap ü");
  const sent = context.genericSend({ ...to("Supplier", "call", "unwanted"), name: "order" });
  context.cancel(await sent.invocationId);
  throw new restate.TerminalError(`\ufeff[1] first\n${"long ".repeat(2_000)}`);
}

function servicesOf(ledger: Ledger) {
  const approval = async (context: restate.Context, name: string) => {
    const { id, promise } = context.awakeable();
    await context.run(() => void ledger.awakeables.set(name, id));
    return promise;
  };
  const deliver = async (context: restate.Context, name: string) => {
    await context.run("pack", () => 1);
    if (!ledger.mended.has(name)) throw new Error("out of stock");
  };
  const wait = async (context: restate.WorkflowContext, { way, sleepMs }: Order) => {
    const { key } = context;
    if (way === "sleep") return context.sleep(sleepMs);
    if (way === "promise") return context.promise("paid");
    if (way === "step") return context.run(() => slowStep(key));
    if (way === "long")
      for (let i = 0; i < 5; i++) await context.run(() => String(i).repeat(600_000));
    if (way === "awakeable" || way === "long") return approval(context, key);
    if (way !== "attach") return context.genericCall(to("Supplier", way, key));
    const sent = context.genericSend({ ...to("Supplier", "call", key), idempotencyKey: key });
    return context.attach(await sent.invocationId);
  };
  const slowStep = (key: string) => {
    add(ledger.served, key, 0);
    return ledger.slowStep.promise;
  };
  const order = {
    run: async (context: restate.WorkflowContext, given: Order) => {
      const payment = context.rand.uuidv4();
      const note = (step: string) => add(ledger.steps, context.key, `${step} ${payment}`);
      context.set("payment", payment);
      await context.promise("placed").resolve(payment);
      await context.promise("discount").reject("none");
      await context.genericCall(to("Account", "add", -1, given.from));
      await context.run(() => note("debit"));
      await wait(context, given);
      await context.genericCall(to("Account", "add", 1, given.to));
      await context.run(() => note("credit"));
      const discount = await context.promise("discount").get().catch(String);
      return [await context.get("payment"), await context.promise("placed"), discount];
    },
    pay: (context: restate.WorkflowSharedContext) => context.promise("paid").resolve(true),
  };
  const account = {
    add: async (context: restate.ObjectContext, amount: number) => {
      const balance = ((await context.get<number>("balance")) ?? 0) + amount;
      context.set("balance", balance);
      return balance;
    },
  };
  const till = {
    odd: keepOddValues,
    close: (context: restate.ObjectContext) => approval(context, context.key),
    serve: (context: restate.ObjectContext, customer: number) =>
      context.run(() => add(ledger.served, context.key, customer)),
  };
  const { handler } = restate.handlers;
  const receipt = async (context: restate.Context, fails: boolean) => {
    const number = await context.run(() => String(Math.random()));
    if (fails) throw new restate.TerminalError(number, { errorCode: 418, metadata: { a: "b" } });
    return number;
  };
  const supplier = {
    call: approval,
    backoff: handler({ retryPolicy: { initialInterval: 3_000, maxAttempts: 1e6 } }, deliver),
    pause: handler({ retryPolicy: { maxAttempts: 1, onMaxAttempts: "pause" } }, deliver),
    receipt,
    briefReceipt: handler({ journalRetention: 0 }, receipt),
    open: handler({ ingressPrivate: false, retryPolicy: { onMaxAttempts: "kill" } }, receipt),
    hidden: handler({ ingressPrivate: true }, receipt),
  };
  return [
    restate.workflow({ name: "Order", handlers: order }),
    restate.object({ name: "Account", handlers: account }),
    restate.object({ name: "Till", handlers: till }),
    restate.service({ name: "Supplier", handlers: supplier }),
  ];
}

export function serveShop(ledger: Ledger) {
  return serveServices(servicesOf(ledger), () => ledger.attemptCount++);
}
