/**
 * Branches that await timers or requests can reach their steps in another order in a replay. If
 * those steps have one name, the SDK sees no difference. So such a step marks its result with its
 * branch, and a replay compares that. Not every result can have a mark, so all such steps also get
 * a warning. Calls of an older order get the same checks: a false alarm fails an attempt, while a
 * missed swap gives one branch another's result, and can repeat a step.
 */
import { warnOnce } from "#libraries/client/options";
import type { RunStep, Serde } from "#libraries/client/stream-types";
import {
  ASIDE,
  CONTESTED,
  findBranch,
  hasPositions,
  MAIN,
  outerPositionOf,
  splitMark,
  withMark,
} from "./branch-marks.ts";
import type { Loop } from "./loop.ts";

const REMEDY = "Give each step a name of its own, or move those awaits into steps";
const warned = new Set<string>();

/** Watches one step. Each method throws, after it has failed the attempt, if steps have swapped. */
export interface Watch {
  /** Notes that the step has run or failed, and so has taken no other's result. */
  noteRun(): undefined;
  /** Returns a serde that writes and compares the marks. */
  around<T>(serde: Serde<T>): Serde<T>;
}

/** What one attempt knows of the steps that have one name. */
interface Twins {
  count: number;
  /** The loop's `strays` when the handler made the last of them. */
  strays: number;
  /** One of them is `MAIN` now. */
  hasMain?: boolean;
  /** One of them has got the result of a step that was `MAIN`. */
  hadMain?: boolean;
  hasAsideTakenMain?: boolean;
  /** It is `cached` if no foreign await preceded that step, which can make any code `MAIN`. */
  mainTakingAside?: "awaited" | "cached";
  /** A new one of them joins this. */
  burst?: Burst | undefined;
}

/** The steps of one name that the handler has made before any of them has run or ended. */
interface Burst {
  size: number;
  /** The last one that has got a result with a position. */
  last?: { readonly index: number; readonly position: number };
  /** One has got the result of another position than its index. */
  isShifted?: boolean;
  /** One has run, or has got a result without a position. */
  hasUnplaced?: boolean;
}

/**
 * A branch that differs from the recorded one proves nothing, since a cache or an update of the
 * code can shift all of them. A swap needs a second step of the name, whose result is gone.
 */
export class Branches {
  readonly #loop: Loop;
  /** For each step whose result another has got, this has that other. Keys are name and branch. */
  readonly #takers = new Map<string, string>();
  /** These steps have got no other's result: they ran, or failed, or the journal does not say. */
  readonly #innocent = new Set<string>();
  readonly #names = new Set<string>();
  readonly #twins = new Map<string, Twins>();

  constructor(loop: Loop) {
    this.#loop = loop;
  }

  /** Call it where the handler makes a step. It returns undefined if there is nothing to watch. */
  watch(name: string, isJson: boolean): Watch | undefined {
    const { strays, isReplaying } = this.#loop;
    if (strays > 0 && this.#names.has(name)) this.#warnOfTwin(name);
    this.#names.add(name);
    const twins = this.#twins.get(name) ?? { count: 0, strays: 0 };
    if (strays === 0 && !isReplaying && this.#takers.size === 0 && !twins.burst) return undefined;
    const followsAwait = strays > twins.strays;
    const branch = isJson ? findBranch() : ASIDE;
    const isPlaced = hasPositions(branch);
    this.#twins.set(name, Object.assign(twins, { count: twins.count + 1, strays }));
    twins.hasMain ||= branch === MAIN;
    if (!isJson) return undefined;
    twins.burst ??= { size: 0 };
    const [burst, index] = [twins.burst, twins.burst.size++];
    const markOf = (): string => {
      if (isPlaced ? strays === 0 : !followsAwait) return "";
      return branch === ASIDE && this.#loop.hasFault && twins.strays > strays ? CONTESTED : branch;
    };
    const note = (mark: string): undefined => {
      if (twins.burst === burst) twins.burst = undefined;
      if (mark === CONTESTED) this.#fail(name, "cannot be told apart in a replay");
      const isSwap = isPlaced
        ? this.#swapsPositions(name, branch, mark)
        : swapsSides(twins, { branch, mark, followsAwait }) ||
          (branch === MAIN && !followsAwait && swapsOrder(burst, index, mark));
      if (isSwap) this.#fail(name, "have swapped their results");
    };
    return {
      noteRun: () => note(""),
      around: (serde) => ({
        serialize: (value) => withMark(serde.serialize(value), markOf()),
        deserialize(bytes) {
          const { json, mark } = splitMark(bytes);
          return note(mark) ?? serde.deserialize(json);
        },
      }),
    };
  }

  /** These steps may as well follow each other, so a process warns only once of each name. */
  #warnOfTwin(name: string): void {
    warnOnce(
      `Two steps "${name}" are in a handler that awaits timers, requests or the like. If those ` +
        `decide their order, a replay can swap their results. ${REMEDY}`,
      (text) => this.#loop.log(text),
      warned,
    );
  }

  #fail(name: string, problem: string): never {
    const error = new Error(
      `Steps "${name}" of two branches ${problem}, since they have awaited timers, requests or ` +
        `the like, which end in any order. ${REMEDY}`,
    );
    this.#loop.fail(error);
    throw error;
  }

  #swapsPositions(name: string, branch: string, mark: string): boolean {
    // A trace lacks the combinators that do not await it yet, so only like depths compare.
    const isOwn = mark === branch || mark.split("\r").length !== branch.split("\r").length;
    const [step, owner] = [name + branch, name + mark];
    if (isOwn) this.#innocent.add(step);
    else this.#takers.set(owner, step);
    return isOwn ? this.#takers.has(step) : this.#hasLost(owner, step);
  }

  /** Returns true if the owner of a result is there too, and did not merely get the next one. */
  #hasLost(owner: string, taker: string): boolean {
    let step: string | undefined = taker;
    for (let left = this.#takers.size; left > 0 && step && step !== owner; left--) {
      step = this.#takers.get(step);
    }
    return step === owner || this.#innocent.has(owner);
  }
}

/**
 * A handler awaits its branches in an order that each replay repeats, so a step that comes out of
 * turn is `ASIDE`. An update that wraps all steps of the name in a span moves them all there, and
 * is no swap.
 */
function swapsSides(
  twins: Twins,
  { branch, mark, followsAwait }: { branch: string; mark: string; followsAwait: boolean },
): boolean {
  twins.hadMain ||= mark === MAIN;
  twins.hasAsideTakenMain ||= branch === ASIDE && mark === MAIN;
  if (branch === MAIN && mark === ASIDE) {
    twins.mainTakingAside ??= followsAwait ? "awaited" : "cached";
  }
  if (twins.hasAsideTakenMain && twins.hasMain) return true;
  if (twins.mainTakingAside === "cached") return twins.hadMain;
  return twins.mainTakingAside === "awaited" && twins.count > 1;
}

/**
 * If a cache saves their awaits, branches make their steps before the combinator exists, so no
 * trace has a position. They do so in the order of their positions, which the marks must have too.
 * Beside a step without a mark, only a position that equals its index proves a step's own result.
 */
function swapsOrder(burst: Burst, index: number, mark: string): boolean {
  if (!hasPositions(mark)) {
    burst.hasUnplaced = true;
    return burst.isShifted === true;
  }
  const [last, position] = [burst.last, outerPositionOf(mark)];
  burst.last = { index, position };
  burst.isShifted ||= position !== index;
  if (burst.isShifted && burst.hasUnplaced) return true;
  return last !== undefined && (index - last.index) * (position - last.position) < 0;
}

/** Returns a `run` that shows each run and each result of a step to its watch. */
export function watched(run: RunStep, watch: Watch | undefined): RunStep {
  if (watch === undefined) return run;
  return function* <T>(name: string, action: (failures: number) => Promise<T>, serde: Serde<T>) {
    const perform = async (failures: number) => watch.noteRun() ?? action(failures);
    try {
      return yield* run<T>(name, perform, watch.around(serde));
    } catch (error) {
      watch.noteRun();
      throw error;
    }
  };
}
