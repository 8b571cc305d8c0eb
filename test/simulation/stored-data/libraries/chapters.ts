/**
 * Handlers that use every operation of the library for TypeScript. Recorded journals belong to this
 * code, so add chapters, and never change one. `chapters.py` has the same for Python.
 */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import * as restate from "@restatedev/restate-sdk";
import * as stet from "#libraries/handlers/index";

/** Each step returns its era, so a result shows which steps have run after the recording. */
export type Era = "then" | "now";
type Context = stet.ObjectContext<{ title: string }>;

const LONG = { days: 300 };
const CHOICES = ["Approve", "Decline"] as const;
const model = stet.limit("typescript-model", {
  concurrency: 10,
  each: { budget: { tokens: 1_000, per: "month" }, whenSpent: "refuse" },
});
const single = stet.limit("typescript-single", { concurrency: 1 });
const PAID = { limit: model, cost: { tokens: 100 } };

/** @param mailbox the folder into which handlers write their links, and ids of awakeables */
export function defineChapters(era: Era, mailbox: string) {
  const post = (name: string, text = "") => writeFileSync(join(mailbox, name), `${text}\n`);
  const work = (name: string, ms = 0) => sleep(ms, `${name} ${era}`);
  const caught = (error: restate.TerminalError) => `failed with ${error.code}`;
  const hang = (name: string) => {
    post(name);
    return era === "then" ? new Promise<string>(() => {}) : work(name);
  };
  const approve = (context: Context, name: string) =>
    context.approval({
      title: name,
      choices: CHOICES,
      timeout: LONG,
      send: ({ links }) => post(name, links.Approve),
    });

  const task = stet.task({ name: "TypeScriptItem" }, async (context, item: number) => {
    if (item === 1) throw new restate.TerminalError("bad item");
    const isSlow = item === 2 || item === 3;
    return context.step("item", () => (isSlow ? hang(`in-fan-out.${item}`) : work(`item ${item}`)));
  });
  const fanOut = async (context: Context, items: number[]) => {
    const results = await context.fanOut(task, items, { concurrency: 2, progress: "progress" });
    return results.map((result) => (result.ok ? result.value : result.error.message));
  };

  const chapters: Record<string, (context: Context) => Promise<unknown[]>> = {
    steps: async (context) => [
      await context.step("plain", () => work("plain")),
      await context.step("paid", () => work("paid"), { ...PAID, used: () => ({ tokens: 40 }) }),
      await context
        .step("refused", () => Promise.reject(new restate.TerminalError("no", { errorCode: 402 })))
        .catch(caught),
      await context
        .step("too dear", () => work("too dear"), { limit: model, cost: { tokens: 990 } })
        .catch(caught),
      (await context.budget(model, "tokens"))?.left,
    ],
    parallel: (context) =>
      Promise.all(
        [300, 0, 150].map(async (ms, index) => {
          const first = await context.step("first", () => work(`first ${index}`, ms), PAID);
          return context.step("second", () => work(`${first}, second`, 300 - ms));
        }),
      ),
    retries: async (context) => {
      let runs = 0;
      const flaky = () => (++runs < 3 ? Promise.reject(new Error("flaky")) : work(`run ${runs}`));
      const broken = () => Promise.reject(new Error("broken"));
      return await Promise.all([
        context.step("flaky", flaky, { ...PAID, maxRetryAttempts: 3 }),
        context.step("broken", broken, { maxRetryAttempts: 2 }).catch(caught),
        context.step("slow", () => work("slow", 500)),
      ]);
    },
    streams: async (context) => {
      const [stream, other] = [context.stream("answer"), context.stream("other")];
      await stream.create({ closeWithHandler: true });
      await stream.share({ expiresIn: LONG });
      await stream.append("hello");
      const write = (name: string, ms: number) => (draft: stet.Draft<string>) => {
        draft.append(era);
        return work(name, ms);
      };
      const written = await Promise.all([
        stream.run("write", write("answer", 200), PAID),
        other.run("write", write("other", 0), { keep: true }),
      ]);
      const read = [await stream.messages(), (await other.read()).messages];
      await other.close();
      await other.delete();
      return [...written, ...read];
    },
    links: async (context) => [
      await approve(context, "links.approval"),
      await context.callback({ timeout: LONG, send: (url) => post("links.callback", url) }),
      (await context.approval({
        title: "Nobody answers",
        choices: CHOICES,
        timeout: { seconds: 1 },
        show: ({ title }) => context.set("title", title),
      })) ?? "late",
    ],
    list: async (context) => {
      const { objects } = await context.list({ name: "TypeScript" }, { limit: 5 });
      return [objects.length];
    },
    cancelled: async (context) => [
      await context.step("hang", () => hang("cancelled.step"), PAID).catch(caught),
      await context.step("clean up", () => work("clean up")),
    ],
    "in-retry": (context) => {
      const busy = () => (era === "then" ? Promise.reject(new Error("busy")) : work("busy"));
      const delay = { initialRetryInterval: { hours: 1 }, maxRetryInterval: { hours: 1 } };
      return Promise.all([
        context.step("busy", busy, { ...PAID, maxRetryAttempts: 2, ...delay }),
        context.step("beside", () => work("beside")),
      ]);
    },
    "in-approval": (context) =>
      Promise.all([approve(context, "in-approval.open"), approve(context, "in-approval.answered")]),
    "in-step": (context) =>
      Promise.all([
        context.step("hang", () => hang("in-step.step"), { limit: single }),
        context.step("beside", () => work("beside")),
      ]),
    "at-permit": async (context) => [
      await context.step("before", () => work("before")),
      await context.step("behind", () => work("behind"), { limit: single }),
    ],
    "fan-out": (context) => fanOut(context, [0, 1, 4]),
    "in-fan-out": (context) => fanOut(context, [0, 1, 2, 3, 4]),
  };

  const book = stet.object({
    name: "TypeScript",
    state: stet.state<{ title: string }>(),
    index: ["title"],
    options: { journalRetention: { days: 36_500 } },
    handlers: {
      /** Plays the chapter of its key, and returns its results once the awakeable is resolved. */
      play: async (context) => {
        const { id, promise } = context.awakeable();
        post(`${context.key}.awakeable`, id);
        context.set("title", context.key);
        const results = await chapters[context.key]?.(context);
        await context.step("end", () => post(`${context.key}.end`));
        await promise;
        return results;
      },
    },
  });
  return [book, task];
}
