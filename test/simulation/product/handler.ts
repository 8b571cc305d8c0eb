/** The handler of all jobs. It writes down each use of a limit, and takes the steps of features. */
import { isDeepStrictEqual } from "node:util";
import {
  type Awaited,
  type Handler,
  type SimAttempt,
  TerminalError,
} from "../nodes/sim-attempt.ts";
import { mayBeStopped } from "./client.ts";
import {
  areMates,
  type Call,
  inputOf,
  LONG_MS,
  MODEL,
  objectOf,
  pathOf,
  resultOf,
  slotsOf,
  targetOf,
} from "./job.ts";
import type { Run } from "./run.ts";
import type { Use } from "./use-ledger.ts";

/** After a fifth lost connection, a call rightly waits for longer than `IDLE_MS_MAX`. */
const CUTS_MAX = 4;

export const CANCELLED = 409;
const FAILS_ONE_IN = 3;

export function handlersOf(run: Run): ReadonlyMap<string, Handler> {
  const { services, features } = run.plan;
  const names = services.flatMap(({ name, handlers }) =>
    handlers.map((it) => `${name}/${it.name}`),
  );
  const common: Handler = (attempt, input) => handle(run, attempt, input);
  return new Map([
    ...names.map((name) => [name, common] as const),
    ...features.flatMap((feature) => Object.entries(feature.handlers?.(run) ?? {})),
  ]);
}

async function handle(run: Run, attempt: SimAttempt, input: unknown): Promise<unknown> {
  const calls = [input].flat().map((each) => run.callOf((each as { name: string }).name));
  const first = calls[0] as Call;
  for (const call of calls) noteAttempt(run, call, attempt, first);
  if (
    !isDeepStrictEqual(
      [input].flat(),
      calls.flatMap(({ job }) => inputOf(job)),
    )
  ) {
    throw new Error(`The input of ${first.job.name} has changed`);
  }
  attempt.followsSdk = true;
  attempt.isPatient = first.job.isPatient;
  try {
    await use(run, first, attempt);
    for (const call of calls) {
      for (const feature of run.plan.features) {
        if (call.job.features.has(feature.name)) await feature.step?.(run, call, attempt);
      }
    }
  } catch (error) {
    if (!isTerminal(error, CANCELLED)) throw error;
    run.log(`${first.job.name} hears of a cancellation`);
    if (!mayBeStopped(run, first)) throw new Error(`Nobody has cancelled ${first.job.name}`);
    if (first.job.lingers) await sleep(first, attempt, LONG_MS);
    throw error;
  }
  for (const call of calls) call.finishedAs = attempt.invocationId;
  const { cuts = 0 } = first;
  if (first.job.failure === "cut" && run.random.oneIn(2) && cuts < CUTS_MAX) {
    first.cuts = cuts + 1;
    attempt.isCutAfterOutput = true;
    run.isDisturbed = true;
  }
  return Array.isArray(input) ? calls.map(({ job }) => resultOf(job)) : resultOf(first.job);
}

/** A handler without steps. Its start counts also if the server ends the attempt at once. */
export function countingStarts(run: Run): Handler {
  return async (attempt, input) => {
    const call = run.callOf((input as { name: string }).name);
    const { job } = call;
    noteAttempt(run, call, attempt, call);
    const start = { name: job.name, startMs: run.world.nowMs, isFirst: call.attempts === 1 };
    for (const path of slotsOf(job))
      run.ledger.uses.push({ ...start, path, isStart: true, words: 0 });
    call.finishedAs = attempt.invocationId;
    return resultOf(job);
  };
}

function noteAttempt(run: Run, call: Call, attempt: SimAttempt, first: Call): void {
  const { job } = call;
  const { service, handler, key = "" } = targetOf(job);
  run.log(`${job.name} has an attempt as ${attempt.invocationId}`);
  if (!attempt.path.endsWith(`/${service}/${handler}`) || attempt.key !== key) {
    throw new Error(`${job.name} has reached ${attempt.path} with the key ${attempt.key}`);
  }
  if (!areMates(job, first.job)) throw new Error(`${job.name} is in a batch with strangers`);
  if (run.isRestored && run.backedUp.includes(call)) {
    throw new Error(`${job.name} had succeeded before the backup, and runs again`);
  }
  // A batch is an invocation of its own, and a restore gives new ids to calls without a key.
  const isOwn = job.group !== "batch" && call.id !== undefined && !run.isRestored;
  const isRestarted = (call.parent ?? call).operations.has("restart-as-new");
  if (isOwn && call.id !== attempt.invocationId && !isRestarted) {
    throw new Error(`${job.name} is ${call.id}, and also runs as ${attempt.invocationId}`);
  }
  if (job.group !== "batch" && !isOwn && !isRestarted) call.id = attempt.invocationId;
  call.attempts++;
  call.startedMs ??= run.world.nowMs;
  call.lastPath = attempt.path;
  run.activeAtMs = run.world.nowMs;
}

/**
 * A step that works for a while under the limits of its attempt, and may fail.
 *
 * @param permits the paths of the permits that it has; without them, it is the first step
 */
export async function use(run: Run, call: Call, attempt: SimAttempt, permits?: readonly string[]) {
  const { world, ledger } = run;
  const { job } = call;
  const object = objectOf(job);
  const slots = [...slotsOf(job), ...(object === undefined ? [] : [`key/${object}`])];
  const started = permits?.map((limit) => pathOf(job, limit)) ?? slots;
  const isBilled = job.limit === MODEL || permits?.includes(MODEL) === true;
  const startMs = world.nowMs;
  const recorded = await attempt.run("use", async () => {
    const failure = drawFailure(run, call, started.includes(pathOf(job, MODEL)));
    // A model that is overloaded bills nothing.
    const words = failure === "429" ? 0 : job.words / 2;
    const uses = Array.from(new Set([...slots, ...started]), (path): Use => {
      const isStart = started.includes(path);
      return { name: job.name, path, startMs, words, isStart, isFirst: call.attempts === 1 };
    });
    const from = ledger.uses.push(...uses) - uses.length;
    await run.pause(job.takesMs);
    for (const each of uses) each.endMs = world.nowMs;
    run.activeAtMs = world.nowMs;
    if (failure === undefined) return [run.ledgers.indexOf(ledger), from, from + uses.length];
    if (isBilled && failure !== "429") ledger.loseCharge(job.tenant);
    return attempt.fail(`${failure}, retry-after=0.2`);
  });
  const [cluster = 0, from, to] = recorded as number[];
  for (const each of run.ledgers[cluster]?.uses.slice(from, to) ?? []) each.isRecorded = true;
}

function drawFailure(run: Run, { job }: Call, asksModel: boolean): string | undefined {
  if (job.failure === "outage") return asksModel && run.hasOutage ? "broken" : undefined;
  if (job.failure !== "sometimes" || !run.random.oneIn(FAILS_ONE_IN)) return undefined;
  return asksModel && run.plan.has("back-off") && run.random.oneIn(2) ? "429" : "broken";
}

export async function sleep(call: Call, attempt: SimAttempt, durationMs: number): Promise<void> {
  const timer = await attempt.sleep(durationMs);
  if (durationMs === LONG_MS) [call.isAsleep, attempt.isPatient] = [true, false];
  await attempt.value(timer);
}

/** The value of a call. As in the SDKs, a cancellation of the handler also cancels the call. */
export async function valueOfCall(attempt: SimAttempt, called: Awaited): Promise<unknown> {
  try {
    return await attempt.value(called);
  } catch (error) {
    if (isTerminal(error, CANCELLED)) await attempt.cancel(await attempt.idOf(called));
    throw error;
  }
}

export function isTerminal(error: unknown, code: number): boolean {
  return error instanceof TerminalError && error.code === code;
}
