/** An agent as a user writes it with `stet-library`. `library.ts` calls it and judges it. */
import { createEndpointHandler, TerminalError } from "@restatedev/restate-sdk/fetch";
import * as stet from "#libraries/handlers/index";
import { webhook } from "./library-jobs.ts";

export const SLOTS = 2;
export const TICKS = 6;
export const BAD_ROW = 7;
export const BUDGET = 1_000_000_000;

export interface Question {
  readonly name: string;
  /** What each of its steps reserves. */
  readonly tokens: number;
}

export interface Reply {
  /** Identifies the request to the model. */
  readonly id: number;
  readonly tokens: number;
}

/** The result of a call. A step that the budget has refused has no reply. */
export interface Report {
  readonly replies: readonly (Reply | null)[];
  readonly choice: string | undefined;
  /** The questions that the object has seen. */
  readonly history: readonly string[];
}

/** The systems that the agent uses. */
export interface Outside {
  ask(name: string, step: string, run: { signal: AbortSignal; append?: Append }): Promise<Reply>;
  mail(name: string, links: Readonly<Record<string, string>>): void;
}

type Append = (word: string) => void;

const model = stet.limit("assistant", {
  concurrency: SLOTS,
  each: { budget: { tokens: BUDGET, per: "month" }, whenSpent: "refuse" },
});

const agent = stet.object({
  name: "Agent",
  state: stet.state<{ history: string[] }>(),
  handlers: {
    answer: async (context, { name, tokens }: Question): Promise<Report> => {
      const [outside] = context.request().extraArgs as [Outside];
      const history = [...((await context.get("history")) ?? []), name];
      context.set("history", history);
      const paid = { limit: model, cost: { tokens }, used: ({ tokens }: Reply) => ({ tokens }) };
      const counted = { ...paid, maxRetryAttempts: 100 };
      const write = (part: string, options: typeof paid) =>
        context
          .stream(`${part}-${context.key}`)
          .run(part, (draft) => outside.ask(name, part, draft), options);
      const rate = async (inner: typeof context) => {
        await Promise.all([inner.sleep(50), inner.get("history")]);
        const timed = { ...counted, timeout: { days: 300 } };
        return inner.step("rating", (run) => outside.ask(name, "rating", run), timed);
      };
      const steps = await context.stoppable((inner) =>
        Promise.allSettled([write("answer", paid), write("summary", counted), rate(inner)]),
      );
      const replies = steps.map((step) => {
        if (step.status === "fulfilled") return step.value;
        if (step.reason instanceof stet.LimitError) return null;
        throw step.reason;
      });
      const choice = await context.approval({
        title: `Publish ${name}?`,
        choices: ["Approve", "Decline"],
        timeout: { days: 7 },
        send: ({ links }) => outside.mail(name, links),
      });
      return { replies, choice, history };
    },
  },
});

/** Only plain metadata has `times`, which lets the cluster come to rest. */
const SCHEDULE = JSON.stringify({
  ...{ name: "ticks", scope: "acme", key: "k", json: "of the code" },
  ...{ every: "1s", times: TICKS, overlap: "allow", catch_up: "all" },
});

const clock = stet.object({
  name: "Clock",
  state: stet.state<{ dues: string[] }>(),
  handlers: {
    tick: stet.handler({ metadata: { "stet.schedule": SCHEDULE } }, async (context) => {
      const due = `${context.request().headers.get("stet-due")}`;
      context.set("dues", [...((await context.get("dues")) ?? []), due]);
    }),
    read: async (context) => (await context.get("dues")) ?? [],
  },
});

const catalog = stet.object({
  name: "Catalog",
  state: stet.state<{ rows: number[] }>(),
  handlers: {
    add: async (context, row: number) => {
      context.set("rows", [...((await context.get("rows")) ?? []), row]);
    },
    read: async (context) => (await context.get("rows")) ?? [],
  },
});

const importRow = stet.task({ name: "ImportRow" }, async (context, row: number) => {
  await context.objectClient(catalog, "k").add(row);
  // Later items overtake the slow ones, also in the next part.
  if (row % 10 === 0) await context.sleep(500);
  if (row === BAD_ROW) throw new TerminalError("bad row", { errorCode: 422 });
  return `row ${row}`;
});

const imports = stet.service({
  name: "Import",
  handlers: {
    run: (context, rows: number[]) => context.fanOut(importRow, rows, { progress: "import" }),
  },
});

/** Its second argument is the `Outside`, and its third has the witnesses of the jobs. */
export const serve = createEndpointHandler({
  services: [agent, clock, catalog, importRow, imports, webhook],
  bidirectional: true,
  logger: () => undefined,
});
