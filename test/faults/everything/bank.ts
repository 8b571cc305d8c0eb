/** Services that move money, with the official SDK; `failover/deployment.ts` serves them. */
import * as restate from "@restatedev/restate-sdk";

/** The input of a teller. Each teller has one source, which numbers its orders from 1. */
export interface Order {
  readonly number: number;
  /** An order without it is only counted. */
  readonly transfer?: Transfer;
}

export interface Transfer {
  /** `teller/number`. */
  readonly name: string;
  readonly from: string;
  readonly to: string;
  readonly amount: number;
  /** Time between the debit and the credit. */
  readonly waitMs: number;
  /** The URL that a step reports to: its effect on another system. */
  readonly reportTo: string;
}

/** Numbers in the order of their arrival, as the first and the last of each run. */
export type Runs = readonly (readonly [first: number, last: number])[];

export const TICK_SECONDS = 5;

export function withNumber(runs: Runs, number: number): Runs {
  const [first = 0, last] = runs.at(-1) ?? [];
  return last === number - 1 ? runs.with(-1, [first, number]) : [...runs, [number, number]];
}

async function take(context: restate.ObjectContext, number: number): Promise<void> {
  context.set("taken", withNumber((await context.get<Runs>("taken")) ?? [], number));
}

const account = restate.object({
  name: "Account",
  handlers: {
    add: async (context: restate.ObjectContext, amount: number): Promise<void> => {
      context.set("balance", ((await context.get<number>("balance")) ?? 0) + amount);
    },
  },
});

const bank = restate.service({
  name: "Bank",
  handlers: {
    move: async (context: restate.Context, transfer: Transfer): Promise<string> => {
      const { name, from, to, amount, waitMs, reportTo } = transfer;
      context.objectSendClient(account, from).add(-amount);
      await context.sleep({ milliseconds: waitMs });
      await context.run("report", async () => {
        const release = context.request().attemptHeaders.get("x-release");
        await fetch(reportTo, { method: "POST", body: JSON.stringify({ name, release }) });
      });
      await context.objectClient(account, to).add(amount);
      return name;
    },
  },
});

type Destination = { send(context: restate.ObjectContext, event: unknown): Promise<void> };

const teller = restate.object({
  name: "Teller",
  // Events get new ids where a period of this retention ends, by default at midnight.
  options: { idempotencyRetention: { days: 10_000 } },
  handlers: {
    take: async (context: restate.ObjectContext, { number, transfer }: Order): Promise<void> => {
      await take(context, number);
      if (transfer === undefined) return;
      context.serviceSendClient(bank).move(transfer);
      const books = context.objectSendClient<Destination>(
        { name: "stet.events.books" },
        context.key,
      );
      books.send({ type: "taken", data: { result: transfer.name } });
    },
  },
});

const clock = restate.object({
  name: "Clock",
  handlers: {
    tick: (context: restate.ObjectContext, { due }: { due: string }) =>
      take(context, Date.parse(due) / 1_000 / TICK_SECONDS),
  },
});

/** Has a contract in `fixtures/contracts`. Its retained results are the data of scopes. */
const prices = restate.service({
  name: "Prices",
  handlers: { quote: async (_context: restate.Context, text: string) => text },
});

export const services = [account, bank, teller, clock, prices];
