/** What users do during a release at a share of 50%, with handlers that differ by side. */
import type { ReleaseReply } from "#core/api-types/releases";
import { type Handler, type SimAttempt, TerminalError } from "../../nodes/sim-attempt.ts";
import type { Plan } from "../plan.ts";
import type { Run } from "../run.ts";

export const NEW_URI = "http://handlers:9080/v2";
const SLEEP_MS = 20_000;
const DELAY_MS = 3_000;
/** Stet looks every two seconds, and health shows what it has found a second later. */
const LOOKED_MS = 5_000;

/** What the handlers of the scenes note, and whether their new version fails. */
interface Stage {
  isBroken: boolean;
  /** For each call of `Pricing/quote`, whether it ran on the side of its caller. */
  readonly quotes: Map<string, boolean>;
}

const stages = new WeakMap<Run, Stage>();
const stageOf = (run: Run) => stages.get(run) as Stage;

export function isNewPath(path: string | undefined): boolean {
  return path?.startsWith("/v2/") === true;
}

export function declareScenes(plan: Plan): void {
  for (const handler of ["buy", "ship", "pay"]) plan.addHandler("Checkout", handler);
  for (const handler of ["sync", "reprice"])
    plan.addHandler("Checkout", handler, { "stet.singleton": "join" });
  for (const handler of ["quote", "load"]) plan.addHandler("Pricing", handler);
  plan.addHandler("Pricing", "latest", {
    "stet.debounce": "quiet=100ms",
    "stet.group": "{$.name}",
  });
}

export function sceneHandlers(run: Run): Readonly<Record<string, Handler>> {
  const stage: Stage = { isBroken: false, quotes: new Map() };
  stages.set(run, stage);
  const fails = ({ path }: SimAttempt) => stage.isBroken && isNewPath(path);
  const failing: Handler = async (attempt) => void (fails(attempt) && attempt.fail());
  const quote: Handler = async ({ path }, input) => {
    const { name, isNew } = input as { name: string; isNew: boolean };
    stage.quotes.set(name, stage.quotes.get(name) !== false && isNew === isNewPath(path));
  };
  return {
    "Pricing/quote": quote,
    "Pricing/latest": quote,
    async "Checkout/buy"(attempt, name) {
      const target = { service: "Pricing", handler: "quote" };
      const inputOf = (way: string) => ({ name: `${name} ${way}`, isNew: isNewPath(attempt.path) });
      await attempt.value(await attempt.call(target, inputOf("call")));
      await attempt.send(target, inputOf("send"));
      await attempt.send(target, inputOf("delayed"), DELAY_MS);
      await attempt.send({ ...target, handler: "latest" }, inputOf("debounced"));
      return isNewPath(attempt.path);
    },
    async "Checkout/ship"(attempt) {
      await attempt.value(await attempt.sleep(SLEEP_MS));
      if (fails(attempt)) throw new TerminalError(422, "no carrier");
    },
    async "Checkout/pay"(attempt) {
      if (fails(attempt)) throw new TerminalError(422, "no card");
    },
    "Checkout/sync": failing,
    "Pricing/load": failing,
    async "Checkout/reprice"(attempt) {
      await attempt.value(await attempt.call({ service: "Pricing", handler: "load" }, null));
    },
  };
}

function callMany(run: Run, route: string, count: number) {
  const call = (_: unknown, at: number) => run.ask("ingress", `POST /${route}`, { json: `${at}` });
  return Promise.all(Array.from({ length: count }, call));
}

const releaseOf = (run: Run, id: string) =>
  run.settle(run.administer<ReleaseReply>(`GET /stet/releases/${id}`));
const change = (run: Run, id: string, json: object) =>
  run.settle(run.administer(`PATCH /stet/releases/${id}`, json));
const end = (run: Run, id: string, verb: string) =>
  run.settle(run.administer(`POST /stet/releases/${id}/${verb}`, {}));

/** @param meanwhile happens while the delayed sends wait */
export async function expectSidesKept(run: Run, meanwhile?: () => Promise<void>): Promise<void> {
  // With six calls, one seed in 32 has all on one side. The test of a crash needs both.
  const count = meanwhile === undefined ? 6 : 16;
  const { quotes } = stageOf(run);
  const answers = await run.settle(callMany(run, "Checkout/buy", count));
  await meanwhile?.();
  await run.until(() => quotes.size === 4 * answers.length, "each call and send has run");
  const crossed = [...quotes].flatMap(([name, isKept]) => (isKept ? [] : name));
  if (crossed.length > 0) throw new Error(`These have run on the other side: ${crossed}`);
}

export async function expectHeldAfterRestore(run: Run, id: string): Promise<void> {
  const line = "POST /stet/cluster/cluster.restored";
  const { notes = [] } = await run.settle(run.administer<{ notes?: string[] }>(line, {}));
  if (!notes.some((note) => note.includes(`stet releases roll-back ${id}`)))
    throw new Error(`The report of the restore lacks the release: ${notes}`);
  const { waits_for: waitsFor } = await releaseOf(run, id);
  if (!waitsFor?.includes("restored")) throw new Error(`A restored release waits for ${waitsFor}`);
  await change(run, id, { percent: 50 });
}

async function expectRollback(run: Run, id: string, reason: RegExp): Promise<void> {
  const { state, history, waits_for: waitsFor } = await releaseOf(run, id);
  const text = history.at(-1)?.reason ?? waitsFor;
  if (state !== "rolled-back" || !reason.test(`${text}`))
    throw new Error(`Failing code is ${state}: ${text}`);
}

/** A call that has recorded no step is retried on the old side, so every caller gets an answer. */
async function expectUnblocked(run: Run, id: string, route: string): Promise<void> {
  stageOf(run).isBroken = true;
  for (let i = 0; i < 40 && (await releaseOf(run, id)).state === "running"; i++) {
    const answers = await run.settle(callMany(run, route, 3), "a singleton answers");
    if (answers.some(({ status }) => status !== 200)) throw new Error("A singleton has failed");
  }
  await expectRollback(
    run,
    id,
    new RegExp(`${route} .* holds up all other calls of its singleton`),
  );
}

/** The ways in which a release ends. */
export const ENDINGS = {
  "a promotion": (run, id) => end(run, id, "promote"),
  "a rollback": (run, id) => end(run, id, "roll-back"),

  // Quick calls alone would pass the step, long before the first sleep is over.
  async "a late failure"(run, id) {
    stageOf(run).isBroken = true;
    const shipping = callMany(run, "Checkout/ship", 90);
    await run.settle(run.pause(1_000));
    await change(run, id, { steps: [50], step_time: "1s", min_calls: 1 });
    await run.settle(callMany(run, "Checkout/buy", 8));
    await run.settle(shipping);
    await run.settle(run.pause(LOOKED_MS));
    await expectRollback(run, id, /Checkout\/ship ended with an error/);
  },

  "a failing singleton": (run, id) => expectUnblocked(run, id, "Checkout/sync"),
  "a singleton's failing callee": (run, id) => expectUnblocked(run, id, "Checkout/reprice"),

  async "a warning of health"(run, id) {
    const expectWarning = async (isExpected: boolean) => {
      await run.settle(run.pause(LOOKED_MS));
      const { text } = await run.settle(run.ask("admin", "GET /stet/cluster"));
      if (text.includes("RELEASE_FAILING") !== isExpected) throw new Error(`Health is ${text}`);
    };
    await change(run, id, { percent: 100, auto_rollback: false });
    await run.settle(run.pause(500));
    stageOf(run).isBroken = true;
    await run.settle(callMany(run, "Checkout/pay", 11));
    await expectWarning(true);
    await end(run, id, "roll-back");
    await expectWarning(false);
  },
} satisfies Record<string, (run: Run, id: string) => Promise<unknown>>;
