import type { BankOptions } from "../nodes/backed-up-bank.ts";
import type { Handler, SimAttempt } from "../nodes/sim-attempt.ts";
import type { SimRandom } from "../sim-random.ts";
import type { Call, Job } from "./job.ts";
import type { Plan } from "./plan.ts";
import type { Run } from "./run.ts";

/**
 * One entry of the table in `features/index.ts`. A run calls the hooks of the features that its
 * seed has drawn, in the order in which they stand here, and for each hook in that of the table.
 * Hooks throw when they find a violation.
 */
export interface Feature {
  readonly name: string;
  /** One in so many seeds has it; 2 if missing. */
  readonly oneIn?: number;
  /** A seed with it has these too. */
  readonly needs?: readonly string[];
  /** Adds rules, metadata and the handlers of probes to the plan. */
  prepare?(plan: Plan, random: SimRandom): void;
  readonly shape?: Shape;
  /** Changes the options of each cluster. */
  configure?(run: Run): Partial<BankOptions>;
  /** Handlers beside the common one, by `Service/handler`. */
  handlers?(run: Run): Readonly<Record<string, Handler>>;
  /** Runs before the traffic, and so before any backup. */
  setUp?(run: Run): Promise<void>;
  /** Starts a call that it has shaped in another way than over HTTP; again after a restore. */
  enter?(run: Run, call: Call): Promise<void>;
  /** Is a part of the handler of each call that it has shaped. */
  step?(run: Run, call: Call, attempt: SimAttempt): Promise<void>;
  /** Runs beside the traffic, once Stet has accepted a call that it has shaped. */
  onAccepted?(run: Run, call: Call): Promise<void>;
  /** Runs beside the traffic, and has to end while calls still wait. */
  traffic?(run: Run): Promise<void>;
  /** Brings faults about. This and the later hooks let time pass themselves, as by `run.settle`. */
  disturb?(run: Run): Promise<void>;
  /** Runs when the traffic is at rest, while budgets are still spent. */
  probe?(run: Run): Promise<void>;
  /** Runs when every call has ended. */
  check?(run: Run): Promise<void>;
}

/** How a feature changes some of the planned calls. */
export interface Shape {
  /** It shapes one in so many of the calls that it fits. */
  readonly oneIn: number;
  /** It fits only calls that this earlier feature has shaped. */
  readonly on?: string;
  /** Of the features with the same choice, at most one shapes a call. */
  readonly choice?: string;
  /** It shares no call with these features, or with those of these choices. */
  readonly excludes?: readonly string[];
  apply?(job: Job, random: SimRandom, plan: Plan): void;
}

/** Whether two features never shape the same call. */
export function excludeEachOther(one: Feature, other: Feature): boolean {
  const excludes = (
    { shape }: Feature,
    { name, shape: { choice = name } = {} as Shape }: Feature,
  ) => [shape?.choice, ...(shape?.excludes ?? [])].some((each) => each === name || each === choice);
  return excludes(one, other) || excludes(other, one);
}
