import { errorMessage } from "#base/error-message";
import { systemRandom } from "#cluster";
import type { Fate, Fates, HandlerMessage, TestServerOptions } from "./api.ts";
import { CrashInjector, type CrashPoint } from "./crash.ts";
import { describeJournalMismatch, type JournalMismatch } from "./describe-mismatch.ts";
import { ResponseGate, responseGateOptions } from "./response-gate.ts";
import { stayAwake } from "./stay-awake.ts";
import { TestServer } from "./test-server.ts";

/** The body of a test: it calls handlers on a server, and checks the results. */
export type Scenario = (server: TestServer) => Promise<void>;

export interface RandomFaultsOptions {
  /** The number of runs, each on a new server with different faults. Defaults to 20. */
  readonly runs?: number;
  /** The seed of the first run. A failure reports the seed that reproduces it. */
  readonly seed?: number;
}

/** The protocol's error code for a handler whose replay differs from its journal. */
const JOURNAL_MISMATCH = 570;
/** The timeout of a scenario. Without a fault, a scenario takes a fraction of this. */
const SCENARIO_MS_MAX = 20_000;
const RUNS = 20;
/** Of this many messages that record progress, on average one is lost and one is delayed. */
const FAULT_ONE_IN = 6;

/**
 * With this retry policy, a handler that keeps failing is killed quickly, which fails the scenario.
 */
const QUICK_RETRIES = {
  STET_DEFAULT_RETRY_POLICY__INITIAL_INTERVAL: "1ms",
  STET_DEFAULT_RETRY_POLICY__MAX_INTERVAL: "10ms",
  STET_DEFAULT_RETRY_POLICY__MAX_ATTEMPTS: "10",
  STET_DEFAULT_RETRY_POLICY__ON_MAX_ATTEMPTS: "kill",
};

/**
 * Runs a scenario once for each point at which a handler can be interrupted. Each run loses a
 * different message, so that the handler replays from its journal. If all runs pass, the handlers
 * are deterministic and their steps are safe to repeat.
 *
 * @throws Error that names the step whose interruption made the scenario fail
 */
export async function everyCrash(options: TestServerOptions, scenario: Scenario): Promise<void> {
  const inVain = new Set<number>();
  for (const point of await findCrashPoints(options, scenario)) {
    const crash = new CrashInjector(point, inVain);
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
      `Interrupted when ${point.text} was on its way`,
    ).finally(() => crash.release());
  }
}

/** Runs the scenario without an interruption, and records the points at which to interrupt it. */
async function findCrashPoints(
  options: TestServerOptions,
  scenario: Scenario,
): Promise<CrashPoint[]> {
  const points: CrashPoint[] = [];
  const counts = new Map<string, number>();
  const gate = new ResponseGate();
  /** The scenario's own last request, set once the scenario has ended. */
  let lastRequest: ResponseGate["lastRequest"] | undefined;
  const decide = ({ isStep, text }: HandlerMessage): Fate => {
    if (!isStep) return "arrives";
    const count = (counts.get(text) ?? 0) + 1;
    counts.set(text, count);
    const { count: requests, atMs } = lastRequest ?? gate.lastRequest;
    points.push({ text, count, requests, afterMs: performance.now() - atMs });
    return "arrives";
  };
  const noteEnd: Scenario = async (server) => {
    await scenario(server);
    lastRequest = gate.lastRequest;
  };
  await run({ options, scenario: noteEnd, decide, gate }, "Without an interruption");
  return points;
}

/**
 * Runs a scenario several times, each on a new server with random interruptions and delays.
 *
 * @throws Error with the seed that reproduces the failure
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
    readonly gate?: ResponseGate;
  },
  when: string,
): Promise<void> {
  const { options, scenario, decide, gate } = parts;
  let mismatch: JournalMismatch | undefined;
  const server = await TestServer.start({
    // Silence the SDK, which would log each interruption.
    logger: () => undefined,
    ...options,
    ...responseGateOptions(gate),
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
      mismatch === undefined
        ? said
        : await describeJournalMismatch(server.adminAPIBaseUrl(), mismatch);
    throw new Error(`${when}: ${reason}`, { cause });
  } finally {
    clearTimeout(timer);
    await server.stop();
  }
}

/** A small seeded generator (Mulberry32), so that a seed reproduces a failure on every machine. */
function randomOf(seed: number): () => number {
  let state = seed | 0;
  return () => {
    state = (state + 0x6d2b79f5) | 0;
    let mixed = Math.imul(state ^ (state >>> 15), 1 | state);
    mixed = (mixed + Math.imul(mixed ^ (mixed >>> 7), 61 | mixed)) ^ mixed;
    return ((mixed ^ (mixed >>> 14)) >>> 0) / 2 ** 32;
  };
}
