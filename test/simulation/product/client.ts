/** Clients that call over HTTP, and judge whether an outcome can be that of their own call. */
import type { InvocationId } from "#core/model/index";
import { areMates, type Call, inputOf, type Job, type Outcome, routeOf } from "./job.ts";
import { askAs } from "./log-in.ts";
import { type Answer, BUSY_MS_MAX, IDLE_MS_MAX, type Run } from "./run.ts";

/** Starts a call, and lets a client wait for its outcome. Resolves when it is under way. */
export async function start(run: Run, call: Call): Promise<void> {
  const { job } = call;
  const features = run.plan.features.filter(({ name }) => job.features.has(name));
  const way = features.find(({ enter }) => enter !== undefined);
  if (way === undefined) call.sentMs ??= run.world.nowMs;
  if (way !== undefined) await way.enter?.(run, call);
  else if (job.mode === "call") return awaitOutcome(run, call, request(run, job, "call"));
  else {
    const answer = await send(run, call);
    if (answer.status !== 202) return noteOutcome(run, call, answer);
    awaitOutcome(run, call, askAs(run, job, `GET /restate/attach/${call.id}`));
  }
  await Promise.all(features.map((feature) => feature.onAccepted?.(run, call)));
}

/** Adds a job that was not planned, and starts it. */
export async function startJob(run: Run, job: Job): Promise<Call> {
  const call = run.add(job);
  await start(run, call);
  return call;
}

/** Starts a job, and throws if handlers stand still before it has succeeded. */
export async function expectSuccess(run: Run, job: Job, what: string): Promise<Call> {
  const call = await run.settle(startJob(run, job));
  const startMs = run.world.nowMs;
  const isIdle = () => run.world.nowMs > Math.max(startMs, run.activeAtMs) + IDLE_MS_MAX;
  await run.until(() => call.outcome !== undefined || isIdle(), what, BUSY_MS_MAX);
  if (call.outcome?.status !== 200) throw new Error(`It is not true that ${what}`);
  return call;
}

/** Sends a call, or repeats it, and so learns its id. */
export async function send(run: Run, call: Call): Promise<Answer> {
  const answer = await request(run, call.job, "send");
  if (answer.status === 202) noteId(run, call, JSON.parse(answer.text).invocationId);
  return answer;
}

export function request(run: Run, job: Job, mode: Job["mode"]): Promise<Answer> {
  const { tenant, limitKey, priority, delayMs } = job;
  const scope = job.isScoped ? `/scope/${tenant}` : "";
  const headers = {
    ...{ "idempotency-key": job.idempotencyKey, "x-tenant": tenant },
    ...(limitKey !== undefined && { "x-restate-limit-key": limitKey }),
    ...(priority !== undefined && { "stet-priority": `${priority}` }),
  };
  const delay = mode === "send" && delayMs > 0 ? `?delay=${delayMs}ms` : "";
  const line = `POST /restate${scope}/${mode}/${routeOf(job)}${delay}`;
  return askAs(run, job, line, { headers, json: inputOf(job) });
}

export function noteId(run: Run, call: Call, id: InvocationId): void {
  if (call.id === id) return;
  const other = [...run.calls.values()].find((each) => each.id === id);
  if (other !== undefined) throw new Error(`${call.job.name} has the id of ${other.job.name}`);
  run.log(`${call.job.name} is ${id}`);
  call.id = id;
}

function awaitOutcome(run: Run, call: Call, asking: Promise<Answer>): void {
  call.isAwaited = true;
  run.begin(
    asking.then((answer) => {
      call.id ??= answer.headers.get("x-restate-id") as InvocationId | undefined;
      call.isAwaited = false;
      noteOutcome(run, call, answer);
    }),
  );
}

/** Throws unless the call itself, or one of its group, has given a reason for the outcome. */
export function noteOutcome(run: Run, call: Call, { status, text }: Outcome): void {
  run.log(`${call.job.name} gets ${status} ${text}`);
  call.outcome = { status, text };
  if (!isPossible(run, call, call.outcome)) {
    throw new Error(`${call.job.name} (${routeOf(call.job)}) gets ${status} ${text}`);
  }
}

export function isPossible(run: Run, call: Call, { status, text }: Outcome): boolean {
  const { job } = call;
  const mates = matesOf(run, call);
  const mayConflict = mayBeStopped(run, call) || job.group === "refuse";
  const mayOverflow = job.isScoped && run.rules.get(job.tenant)?.max_waiting !== undefined;
  switch (status) {
    case 200: {
      const names = [JSON.parse(text)].flat().map(({ name }) => name);
      const isShared = job.group === "debounce" || job.group === "join" || job.group === "next";
      const runs = (isShared ? mates : [call]).filter(({ finishedAs }) => finishedAs !== undefined);
      return runs.some((each) => `${names}` === each.job.name && !isStale(run, call, each));
    }
    case 422:
      return mates.some(({ job: { name } }) => text.includes(`${name} is declined`));
    // Without a group, a call that is stopped or refused before it starts may leave no result.
    case 404:
      if (isInGroup(call)) return false;
      return mayConflict || (mayOverflow && (run.isDisturbed || isUnkept(job)));
    case 409:
      return mayConflict;
    case 429:
      return mayOverflow;
    default:
      return false;
  }
}

/** The restart of a singleton's call enters its group again. Other restarts run by themselves. */
function isInGroup({ job: { group }, operations }: Call): boolean {
  if (group === "debounce" || group === "batch") return !operations.has("restart-as-new");
  return group !== undefined;
}

/** A debounce and `next` miss no change: the run for a call starts after that call was sent. */
function isStale(run: Run, { job, sentMs = 0 }: Call, runner: Call): boolean {
  const hasRunAnew = run.isRestored || runner.operations.has("restart-as-new");
  return job.group !== "join" && !hasRunAnew && (runner.startedMs ?? sentMs) < sentMs;
}

/** Stet keeps the refusal of a plain send as its result, unless a client has been sent it. */
function isUnkept({ features }: Job): boolean {
  return features.has("schedules");
}

/** The calls of its group, or the call alone. */
export function matesOf(run: Run, { job }: Call): Call[] {
  return [...run.calls.values()].filter((other) => areMates(job, other.job));
}

/** Whether anybody has had a reason to cancel or kill the call, or the run that stands for it. */
export function mayBeStopped(run: Run, call: Call): boolean {
  if (call.parent !== undefined && mayBeStopped(run, call.parent)) return true;
  const isStopped = ({ operations }: Call) => operations.has("cancel") || operations.has("kill");
  return call.job.group === "replace" || matesOf(run, call).some(isStopped);
}
