import { errorMessage } from "#base/error-message";
import { systemRandom } from "#cluster";
import { AnswerGate, withGate } from "./answer-gate.ts";
import type { Fate, Fates, HandlerMessage, TestServerOptions } from "./api.ts";
import { Crash, type Moment } from "./crash.ts";
import { describeMismatch, type Mismatch } from "./describe-mismatch.ts";
import { stayAwake } from "./stay-awake.ts";
import { TestServer } from "./test-server.ts";

/** What a test does with a server: it calls handlers, and checks what comes of it. */
export type Scenario = (server: TestServer) => Promise<void>;

export interface RandomFaultsOptions {
  /** Servers that the scenario runs on, each with other faults; default 20. */
  readonly runs?: number;
  /** The first one's; a failure names the seed that repeats it. */
  readonly seed?: number;
}

/** What the protocol calls a handler that did not do the same again. */
const JOURNAL_MISMATCH = 570;
/** Time for the scenario; it takes a fraction of that without a fault. */
const SCENARIO_MS_MAX = 20_000;
const RUNS = 20;
/** Of so many messages, one is lost and one late. */
const FAULT_ONE_IN = 6;

/** A handler that keeps failing ends its call soon, and so fails the scenario. */
const QUICK_RETRIES = {
  STET_DEFAULT_RETRY_POLICY__INITIAL_INTERVAL: "1ms",
  STET_DEFAULT_RETRY_POLICY__MAX_INTERVAL: "10ms",
  STET_DEFAULT_RETRY_POLICY__MAX_ATTEMPTS: "10",
  STET_DEFAULT_RETRY_POLICY__ON_MAX_ATTEMPTS: "kill",
};

/**
 * Runs a scenario once for each moment at which a handler can be interrupted: each time another one
 * of its messages is lost, and the handler starts anew from its journal. What passes is
 * deterministic, and its steps can be repeated.
 *
 * @throws Error that names the step whose interruption makes a difference
 */
export async function everyCrash(options: TestServerOptions, scenario: Scenario): Promise<void> {
  const inVain = new Set<number>();
  for (const moment of await findMoments(options, scenario)) {
    const crash = new Crash(moment, inVain);
    await run(
      {
        options,
        scenario: async (server) => {
          await scenario(server);
          await crash.checkSeen(server.time);
        },
        decide: (message) => crash.decide(message),
        gate: crash.gate,
      },
      `Interrupted when ${moment.text} was on its way`,
    ).finally(() => crash.release());
  }
}

/** Runs the scenario without an interruption. */
async function findMoments(options: TestServerOptions, scenario: Scenario): Promise<Moment[]> {
  const moments: Moment[] = [];
  const counts = new Map<string, number>();
  const gate = new AnswerGate();
  /** Once the scenario has ended, that of the scenario. */
  let lastRequest: AnswerGate["lastRequest"] | undefined;
  const decide = ({ isStep, text }: HandlerMessage): Fate => {
    if (!isStep) return "arrives";
    const count = (counts.get(text) ?? 0) + 1;
    counts.set(text, count);
    const { count: requests, atMs } = lastRequest ?? gate.lastRequest;
    moments.push({ text, count, requests, afterMs: performance.now() - atMs });
    return "arrives";
  };
  const noteEnd: Scenario = async (server) => {
    await scenario(server);
    lastRequest = gate.lastRequest;
  };
  await run({ options, scenario: noteEnd, decide, gate }, "Without an interruption");
  return moments;
}

/**
 * Runs a scenario on several servers, on each with other interruptions and delays.
 *
 * @throws Error with the seed that repeats the failure
 */
export async function randomFaults(
  options: TestServerOptions,
  scenario: Scenario,
  { runs = RUNS, seed = systemRandom.nextBelow(2 ** 31) }: RandomFaultsOptions = {},
): Promise<void> {
  for (let at = 0; at < runs; at++) {
    const random = randomOf(seed + at);
    const decide = ({ isStep }: HandlerMessage): Fate => {
      const drawn = isStep ? random() * FAULT_ONE_IN : FAULT_ONE_IN;
      if (drawn < 1) return "is-lost";
      return drawn < 2 ? "is-late" : "arrives";
    };
    await run({ options, scenario, decide }, `With the faults of seed ${seed + at}`);
  }
}

async function run(
  parts: {
    readonly options: TestServerOptions;
    readonly scenario: Scenario;
    readonly decide: Fates;
    readonly gate?: AnswerGate;
  },
  when: string,
): Promise<void> {
  const { options, scenario, decide, gate } = parts;
  let mismatch: Mismatch | undefined;
  const server = await TestServer.start({
    // The SDK would report each interruption.
    logger: () => undefined,
    ...options,
    ...withGate(gate),
    settings: { ...QUICK_RETRIES, ...options.settings },
    fates: (message) => {
      if (message.failure?.code === JOURNAL_MISMATCH) mismatch ??= message.failure;
      return decide(message);
    },
  });
  const { promise: isLate, reject } = Promise.withResolvers<never>();
  const timer = setTimeout(() => {
    reject(new Error(`The scenario has not ended after ${SCENARIO_MS_MAX / 1_000} s`));
  }, SCENARIO_MS_MAX).unref();
  try {
    await stayAwake(() => Promise.race([scenario(server), isLate]));
    await server.time.settle();
    if (mismatch !== undefined) throw new Error("The handler did not do the same again");
  } catch (cause) {
    const said = errorMessage(cause);
    const reason =
      mismatch === undefined ? said : await describeMismatch(server.adminAPIBaseUrl(), mismatch);
    throw new Error(`${when}: ${reason}`, { cause });
  } finally {
    clearTimeout(timer);
    await server.stop();
  }
}

/** Small and the same everywhere: a seed has to repeat a failure. */
function randomOf(seed: number): () => number {
  let state = seed | 0;
  return () => {
    state = (state + 0x6d2b79f5) | 0;
    let mixed = Math.imul(state ^ (state >>> 15), 1 | state);
    mixed = (mixed + Math.imul(mixed ^ (mixed >>> 7), 61 | mixed)) ^ mixed;
    return ((mixed ^ (mixed >>> 14)) >>> 0) / 2 ** 32;
  };
}
