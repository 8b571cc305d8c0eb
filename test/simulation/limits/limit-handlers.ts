import type { Handler, SimAttempt } from "../nodes/sim-attempt.ts";
import type { LimitLedger, Use } from "./limit-ledger.ts";

/** The input of every handler. */
export interface Job {
  readonly limit: string;
  readonly tenant: string;
  /** Reserved of a rate; the job uses half of them. */
  readonly words: number;
  /** Used of a budget. */
  readonly tokens: number;
  readonly takesMs: number;
  /** The handler sleeps after its step, and mostly suspends for that. */
  readonly sleepMs: number;
  /** Its connection breaks between its output and its end. */
  readonly isCut: boolean;
}

/** More than all jobs of a run use, so a budget tells unsettled reservations from settled ones. */
export const RESERVED_TOKENS = 1_000_000;

const FAILS_ONE_IN = 10;
const DAY_MS = 86_400_000;
const metadata = {
  "stet.limit": "model/{$.tenant}",
  "stet.cost": `tokens=${RESERVED_TOKENS}, words={$.words}`,
  "stet.used": "tokens={$.tokens}, words={$.words}",
};

/** @param retryMs from 2 s on, an invocation gives its slot away until its retry */
export function manifestOf(retryMs: number): unknown {
  const handlers = [
    { name: "ask", metadata },
    { name: "work" },
    { name: "both", metadata },
    { name: "permit" },
    { name: "turn", metadata: { "stet.limit": "fair/{$.tenant}" } },
  ];
  const retries = { retryPolicyInitialInterval: retryMs, retryPolicyMaxInterval: 2_500 };
  return {
    protocolMode: "BIDI_STREAM",
    minProtocolVersion: 5,
    maxProtocolVersion: 7,
    services: [{ name: "Jobs", ty: "SERVICE", handlers, idempotencyRetention: DAY_MS, ...retries }],
  };
}

/** Handlers that write down each use of their limits. */
export function handlersOf(ledger: LimitLedger): ReadonlyMap<string, Handler> {
  const plain: Handler = async (attempt, input) => {
    const job = input as Job;
    await use(attempt, ledger, job, [job.limit]);
    return finish(attempt, job);
  };
  const both: Handler = async (attempt, input) => {
    await use(attempt, ledger, input as Job, ["model", "pool"]);
    return finish(attempt, input as Job);
  };
  const permit: Handler = async (attempt, input) => {
    const job = input as Job;
    attempt.isPatient = job.words > 2;
    const service = "stet.limits";
    const cost = { tokens: RESERVED_TOKENS, words: job.words };
    const wish = { limit: `${job.limit}/${job.tenant}`, cost };
    const name = await attempt.value(await attempt.call({ service, handler: "acquire" }, wish));
    await use(attempt, ledger, job, [job.limit]);
    const used = await finish(attempt, job);
    await attempt.send({ service, handler: "release" }, { permit: name, used });
    return used;
  };
  const turn: Handler = async ({ invocationId, deployment }, input) => {
    const path = `fair/${(input as Job).tenant}`;
    ledger.uses.push({ invocationId, path, startMs: deployment.world.nowMs, words: 0 });
  };
  const handlers = Object.entries({ ask: plain, work: plain, both, permit, turn });
  return new Map(handlers.map(([name, handler]) => [`Jobs/${name}`, handler]));
}

async function use(
  attempt: SimAttempt,
  ledger: LimitLedger,
  job: Job,
  limits: readonly string[],
): Promise<void> {
  const { invocationId, deployment } = attempt;
  const { world, random } = deployment;
  const startMs = world.nowMs;
  const recorded = await attempt.run("use", async () => {
    const failure = random.oneIn(FAILS_ONE_IN) ? random.pick(["429", "broken"]) : undefined;
    // A model that is overloaded bills nothing.
    const words = failure === "429" && limits.includes("model") ? 0 : job.words / 2;
    const places = limits.map((limit) => {
      const path = `${limit}/${job.tenant}`;
      return ledger.uses.push({ invocationId, path, startMs, words }) - 1;
    });
    await deployment.pause(job.takesMs);
    for (const place of places) (ledger.uses[place] as Use).endMs = world.nowMs;
    return failure === undefined ? places : attempt.fail(`${failure}, retry-after=0.2`);
  });
  for (const place of recorded as number[]) (ledger.uses[place] as Use).isRecorded = true;
}

async function finish(attempt: SimAttempt, job: Job): Promise<object> {
  const { sleepMs, tokens, words, isCut } = job;
  attempt.isCutAfterOutput = isCut && attempt.deployment.random.oneIn(2);
  if (sleepMs > 0) await attempt.value(await attempt.sleep(sleepMs));
  return { tokens, words: words / 2 };
}
