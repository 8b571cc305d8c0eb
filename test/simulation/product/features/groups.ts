/** Debounce, batches and singletons. Their probes have handlers that only note their inputs. */
import type { InvocationView } from "#core/api-types/views";
import { type Handler, TerminalError } from "../../nodes/sim-attempt.ts";
import type { Feature } from "../feature.ts";
import { type GroupMode, type Job, MODEL, RESERVED_CREDITS } from "../job.ts";
import { readView } from "../rest.ts";
import type { Run } from "../run.ts";

const PAGES = 5;

export const GROUP_FEATURES: readonly Feature[] = [
  {
    ...groupOf("debounce", { "stet.debounce": "quiet=300ms, max-wait=1s" }),
    prepare: (plan) => plan.addHandler("Drafts", "save"),
    handlers: (run) => ({ "Drafts/save": noting(run, "drafts") }),
    probe: dropDebounce,
  },
  {
    ...groupOf("batch", { "stet.batch": "max=4, max-wait=300ms" }),
    prepare(plan) {
      plan.addHandler("Carts", "add", { "stet.batch": "max-wait=1h" });
      plan.addHandler("Carts", "checkout");
      plan.addHandler("Payouts", "pay", { "stet.batch": "max=3, max-wait=1h" });
    },
    handlers: (run) => ({
      "Carts/add": noting(run, "cart"),
      "Carts/checkout": noting(run, "cart"),
      async "Payouts/pay"(attempt, input) {
        await noting(run, "payouts")(attempt, input);
        throw new TerminalError(422, "the bank declines");
      },
    }),
    async probe(run) {
      await send(run, "Carts/order/add", ["sofa"]);
      await send(run, "Carts/order/checkout", "checkout");
      await expectNotes(run, "cart", ["sofa", "checkout"]);
      await restartBatch(run);
    },
  },
  {
    ...groupOf("join", { "stet.singleton": "join" }),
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
  },
  groupOf("refuse", { "stet.singleton": "refuse" }),
  {
    ...groupOf("replace", { "stet.singleton": "replace" }),
    prepare: (plan) => plan.addHandler("Pages", "render", { "stet.singleton": "replace" }),
    handlers: (run) => ({
      "Pages/render": async (attempt, title) =>
        title === null ? attempt.fail("no title") : noting(run, "titles")(attempt, title),
    }),
    async probe(run) {
      const broken = await send(run, "Pages/render", null);
      await run.settle(run.pause(500));
      if (run.random.oneIn(2))
        await run.settle(run.administer(`PATCH /invocations/${broken}/pause`));
      await send(run, "Pages/render", "A");
      await expectNotes(run, "titles", ["A"]);
    },
  },
  groupOf("next", { "stet.singleton": "next" }),
];

function groupOf(mode: GroupMode, metadata: Readonly<Record<string, string>>): Feature {
  // The ledger notes permits, children and links for a call, and a batch is none of its calls.
  const excludes = mode === "batch" ? ["permits", "children", "links"] : [];
  return {
    name: mode,
    shape: {
      ...{ oneIn: 6, choice: "group", excludes },
      apply(job) {
        job.group = mode;
        // A group over several keys can deadlock, which Stet only reports: see `stalls.test.ts`.
        const name = job.key === undefined && { "stet.group": "{header.x-tenant}" };
        job.metadata.set(mode, { ...metadata, ...name });
        if (mode === "batch") readFromList(job);
      },
    },
  };
}

function readFromList(job: Job): void {
  job.sleepMs = Math.min(job.sleepMs, 400);
  if (job.limit !== MODEL) return;
  job.metadata.set("model", {
    "stet.limit": "model/{header.x-tenant}",
    "stet.cost": `credits=${RESERVED_CREDITS}, tokens={$[0].tokens}, words={$[0].words}`,
  });
}

/** The inputs that the handlers of probes have had, by invocation: a step may run twice. */
const notes = new WeakMap<Run, Map<string, readonly [book: string, input: unknown]>>();

function noting(run: Run, book: string): Handler {
  notes.set(run, notes.get(run) ?? new Map());
  return async (attempt, input) => {
    await attempt.run("note", () => void notes.get(run)?.set(attempt.invocationId, [book, input]));
  };
}

async function expectNotes(run: Run, book: string, expected: readonly unknown[]): Promise<void> {
  const read = () =>
    [...(notes.get(run)?.values() ?? [])].flatMap(([name, input]) => (name === book ? input : []));
  await run.until(() => read().length >= expected.length, `${expected} have run`);
  await run.settle(run.pause(300));
  if (`${read()}` !== `${expected}`) throw new Error(`${read()} have run, and not ${expected}`);
}

async function send(run: Run, route: string, json: unknown): Promise<string> {
  const headers = { "idempotency-key": JSON.stringify(json) };
  const asking = run.ask("ingress", `POST /restate/send/${route}`, { json, headers });
  return JSON.parse((await run.settle(asking)).text).invocationId;
}

/** An operator restarts all that has failed: the batch, and the calls that it has answered. */
async function restartBatch(run: Run): Promise<void> {
  const ids: string[] = [];
  for (const item of [1, 2, 3]) {
    ids.push(await send(run, "Payouts/pay", [item]));
    await run.settle(run.pause(200));
  }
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
