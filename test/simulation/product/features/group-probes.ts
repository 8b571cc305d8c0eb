/** The probes of groups. Their handlers do little more than note their inputs. */
import type { InvocationView } from "#core/api-types/views";
import { type Handler, TerminalError } from "../../nodes/sim-attempt.ts";
import type { Feature } from "../feature.ts";
import { CANCELLED, isTerminal } from "../handler.ts";
import { LONG_MS } from "../job.ts";
import { readView } from "../rest.ts";
import type { Run } from "../run.ts";
import { ARRIVAL_MS, post } from "../scene.ts";

type Probes = Required<Pick<Feature, "prepare" | "handlers" | "probe">>;

const PAGES = 5;
const TOKENS_PER_SECOND = 100;

export const DEBOUNCE_PROBES: Probes = {
  prepare(plan) {
    const printer = { "stet.limit": "printer" };
    plan.addHandler("Drafts", "save");
    plan.addRule("printer", { concurrency: 1 });
    plan.addHandler("Reports", "print", printer);
    plan.addHandler("Reports", "refresh", { ...printer, "stet.debounce": "quiet=1s" });
    plan.addHandler("Carts", "open");
    plan.addHandler("Carts", "review", { "stet.debounce": "quiet=1500ms" });
  },
  handlers: (run) => ({
    "Drafts/save": noting(run, "drafts"),
    async "Reports/print"(attempt, title) {
      await noting(run, "reports")(attempt, title);
      if (title === "long") await attempt.run("print", () => run.pause(3_000));
    },
    "Reports/refresh": noting(run, "reports"),
    "Carts/open": (attempt) => attempt.set("calls", ["opened"]),
    "Carts/review": async (attempt) =>
      noting(run, "reviews")(attempt, (await attempt.get("calls")) ?? "expired"),
  }),
  async probe(run) {
    await dropDebounce(run);
    await debounceUrgentCall(run);
    if (run.plan.has("expiry")) await debouncePastExpiry(run);
  },
};

export const BATCH_PROBES: Probes = {
  prepare(plan) {
    plan.addHandler("Carts", "add", { "stet.batch": "max-wait=1h" });
    plan.addHandler("Carts", "checkout");
    plan.addHandler("Payouts", "pay", { "stet.batch": "max=3, max-wait=1h" });
    plan.addRule("embeddings", { rates: [`${TOKENS_PER_SECOND}tokens/1s`] });
    plan.addHandler("Texts", "embed", {
      "stet.batch": "max=4, max-wait=1h",
      "stet.limit": "embeddings",
      "stet.cost": "tokens={$[0]}",
    });
  },
  handlers: (run) => ({
    "Carts/add": noting(run, "cart"),
    "Carts/checkout": noting(run, "cart"),
    async "Payouts/pay"(attempt, input) {
      await noting(run, "payouts")(attempt, input);
      throw new TerminalError(422, "the bank declines");
    },
    "Texts/embed": async (attempt, costs) => {
      await noting(run, "batch sizes")(attempt, (costs as number[]).length);
      return costs;
    },
  }),
  async probe(run) {
    await send(run, "Carts/order/add", ["sofa"]);
    await send(run, "Carts/order/checkout", "checkout");
    await expectNotes(run, "cart", ["sofa", "checkout"]);
    await restartBatch(run);
    await exceedRate(run);
  },
};

export const JOIN_PROBES: Probes = {
  prepare: (plan) => plan.addHandler("Pages", "crawl", { "stet.singleton": "join" }),
  handlers: (run) => ({
    async "Pages/crawl"(attempt, input) {
      const page = input as number;
      const send = (next: number) => attempt.send({ service: "Pages", handler: "crawl" }, next);
      await noting(run, "pages")(attempt, page);
      // The first page goes on after its send, and the second one ends at once after several.
      if (page === 1) await send(2);
      if (page === 1) await attempt.value(await attempt.sleep(100));
      if (page === 2) for (let next = 3; next <= PAGES; next++) await send(next);
    },
  }),
  async probe(run) {
    await send(run, "Pages/crawl", 1);
    await expectNotes(run, "pages", [1, 2, 3, 4, 5]);
  },
};

export const REPLACE_PROBES: Probes = {
  prepare(plan) {
    plan.addHandler("Pages", "render", { "stet.singleton": "replace" });
    plan.addHandler("Pages", "search", { "stet.singleton": "replace" });
    plan.addHandler("Pages", "unlock");
  },
  handlers: (run) => ({
    async "Pages/render"(attempt, title) {
      if (title !== null) return await noting(run, "titles")(attempt, title);
      await attempt.send({ service: "Pages", handler: "unlock" }, "page");
      return attempt.fail("no title");
    },
    // It outlasts its sender, which the singleton kills before the next title is noted.
    async "Pages/unlock"(attempt, page) {
      const hasTitle = () => notesOf(run, "titles").length > 0;
      while (!(await attempt.run("look", hasTitle)))
        await attempt.value(await attempt.sleep(5_000));
      await noting(run, "unlocked")(attempt, page);
    },
    async "Pages/search"(attempt, word) {
      try {
        await attempt.value(await attempt.sleep(word === "newest" ? 1_000 : LONG_MS));
      } catch (error) {
        // The next call waits for this compensation, so it can be replaced before it starts.
        if (isTerminal(error, CANCELLED)) await attempt.value(await attempt.sleep(500));
        throw error;
      }
      await noting(run, "searches")(attempt, word);
    },
  }),
  async probe(run) {
    const broken = await send(run, "Pages/render", null);
    await run.settle(run.pause(500));
    if (run.random.oneIn(2)) await run.settle(run.administer(`PATCH /invocations/${broken}/pause`));
    await send(run, "Pages/render", "A");
    await expectNotes(run, "titles", ["A"]);
    await expectNotes(run, "unlocked", ["page"]);
    await repeatReplacedCalls(run);
  },
};

/** The inputs that the handlers of probes have had, by invocation: a step may run twice. */
const notes = new WeakMap<Run, Map<string, readonly [book: string, input: unknown]>>();

function noting(run: Run, book: string): Handler {
  notes.set(run, notes.get(run) ?? new Map());
  return async (attempt, input) => {
    await attempt.run("note", () => void notes.get(run)?.set(attempt.invocationId, [book, input]));
  };
}

function notesOf(run: Run, book: string): unknown[] {
  const all = [...(notes.get(run)?.values() ?? [])];
  return all.flatMap(([name, input]) => (name === book ? input : []));
}

async function expectNotes(run: Run, book: string, expected: readonly unknown[]): Promise<void> {
  const read = () => notesOf(run, book);
  await run.until(() => read().length >= expected.length, `${expected} have run`);
  await run.settle(run.pause(300));
  if (`${read()}` !== `${expected}`) throw new Error(`${read()} have run, and not ${expected}`);
}

async function send(run: Run, route: string, json: unknown, headers = {}): Promise<string> {
  const { text } = await run.settle(post(run, `send/${route}`, json, headers));
  return JSON.parse(text).invocationId;
}

async function sendInOrder(run: Run, route: string, inputs: readonly unknown[]): Promise<string[]> {
  const ids: string[] = [];
  for (const input of inputs) {
    ids.push(await send(run, route, input));
    await run.settle(run.pause(ARRIVAL_MS));
  }
  return ids;
}

/** An operator restarts all that has failed: the batch, and the calls that it has answered. */
async function restartBatch(run: Run): Promise<void> {
  const ids = await sendInOrder(run, "Payouts/pay", [[1], [2], [3]]);
  let view: InvocationView | undefined;
  for (const id of ids) {
    await run.settle(run.ask("ingress", `GET /restate/attach/${id}`));
    view = await run.settle(readView(run, id));
  }
  const line = "POST /internal/invocations_batch_operations/restart-as-new";
  await run.settle(run.administer(line, { invocation_ids: [...ids, view?.answered_by] }));
  await expectNotes(run, "payouts", [1, 2, 3, 1, 2, 3]);
}

/** The input that waits when a handler loses its debounce runs before the next one. */
async function dropDebounce(run: Run): Promise<void> {
  await run.settle(run.administer("PATCH /services/Drafts", { debounce: "quiet=1h" }));
  await run.settle(run.pause(500));
  await send(run, "Drafts/save", ["old"]);
  const instead = run.random.pick([{}, { batch: "max-wait=100ms" }]);
  await run.settle(run.administer("PATCH /services/Drafts", { debounce: "", ...instead }));
  await run.settle(run.pause(500));
  await send(run, "Drafts/save", ["new"]);
  await expectNotes(run, "drafts", ["old", "new"]);
}

/** A run passes an ordinary call at their limit, since it stands for an urgent call too. */
async function debounceUrgentCall(run: Run): Promise<void> {
  await sendInOrder(run, "Reports/print", ["long", "ordinary"]);
  await send(run, "Reports/refresh", "urgent", { "stet-priority": "1" });
  await run.settle(run.pause(ARRIVAL_MS));
  await send(run, "Reports/refresh", "later");
  await expectNotes(run, "reports", ["long", "later", "ordinary"]);
}

/** Carts expire after a second without a write, and these calls put their run off for three. */
async function debouncePastExpiry(run: Run): Promise<void> {
  await send(run, "Carts/idle/open", "open");
  for (const edit of [1, 2]) {
    await send(run, "Carts/idle/review", edit);
    await run.settle(run.pause(750));
  }
  await run.settle(post(run, "call/Carts/idle/review", 3));
  await expectNotes(run, "reviews", ["opened"]);
}

/** Any two of four calls fit the rate, and no three do. */
async function exceedRate(run: Run): Promise<void> {
  const costs = [41, 42, 43, 44];
  const calls = costs.map((cost) => post(run, "call/Texts/embed", [cost]));
  const results = (await run.settle(Promise.all(calls))).map(({ text }) => text);
  if (`${results}` !== `${costs.map((cost) => `[${cost}]`)}`) {
    throw new Error(`The calls of a batch that is too costly get ${results}`);
  }
  await expectNotes(run, "batch sizes", [2, 2]);
}

/** Clients repeat a call that was replaced while it ran, and one that never started. */
async function repeatReplacedCalls(run: Run): Promise<void> {
  const ask = async (word: string) => {
    const { status, text } = await post(run, "call/Pages/search", word);
    return `${status} ${text}`;
  };
  const replaced = new Map<string, Promise<string>>();
  for (const word of ["started", "waiting"]) {
    replaced.set(word, ask(word));
    await run.settle(run.pause(ARRIVAL_MS));
  }
  await send(run, "Pages/search", "newest");
  for (const [word, asking] of replaced) {
    const first = await run.settle(asking);
    const again = await run.settle(ask(word), `the repeat of ${word} is answered`);
    if (first.startsWith(`${CANCELLED}`) && again === first) continue;
    throw new Error(`The replaced call ${word} got ${first}, and its repeat ${again}`);
  }
  await expectNotes(run, "searches", ["newest"]);
}
