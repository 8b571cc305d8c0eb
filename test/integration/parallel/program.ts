/** Random programs of ordinary async code, as JSON that an interpreter in each language runs. */
import { SeededRandom } from "../../faults/crash/seeded-random.ts";

/** The operations of a context. `sdk` is a combinator of the SDK over its own promises. */
const OPERATIONS = [
  ...(["step", "approval", "append", "state"] as const),
  ...(["run", "call", "sleep", "awakeable", "sdk"] as const),
];
const COMBINATORS = ["all", "allSettled", "race", "any"] as const;

export type Combinator = (typeof COMBINATORS)[number];
/** `ahead` makes its first child, and awaits it after the second. `catch` has a compensation. */
type BlockKind = Combinator | "sequence" | "helper" | "pool" | "ahead" | "catch" | "stoppable";

export interface Part {
  readonly kind: (typeof OPERATIONS)[number] | BlockKind;
  /** All steps of a program have the same name, so only this tells their results apart. */
  readonly id: number;
  readonly children: readonly Part[];
  /** How long an operation takes, how many turns a helper waits, or the size of a pool. */
  readonly amount?: number;
  /** With `once`, the first run of the action throws an ordinary error. */
  readonly fails?: "terminally" | "once";
  readonly hasLimit?: true;
  readonly isStreamed?: true;
  readonly maxAttempts?: number;
  readonly timeoutMs?: number;
  /** The ledger holds the action until the part with this id has ended. */
  readonly heldFor?: number;
  /** Without one, `sdk` gives its only member a timeout. */
  readonly combinator?: Combinator;
  /** Another branch awaits the first member too. */
  readonly isShared?: true;
  /** Selects one of the ways in which Python says the same. */
  readonly style?: number;
}

export interface Program {
  readonly root: Part;
  /** The ledger cancels the call when it has begun so many operations. */
  readonly cancelAt: readonly number[];
  /** The first attempt that gets to the end throws an ordinary error there. */
  readonly failsOnce: boolean;
  /** In a process that is killed, the action with this number runs until then. */
  readonly killAt: number;
}

export function isOperation({ kind }: Part): boolean {
  return OPERATIONS.some((each) => each === kind);
}

/** Lists a part and all below it. */
export function partsOf(part: Part): Part[] {
  return [part, ...part.children.flatMap(partsOf)];
}

export function printProgram({ root, ...others }: Program): string {
  const print = ({ kind, id, children, ...options }: Part, indent: string): string[] => [
    [`${indent}#${id} ${kind}`, ...Object.entries(options).map((it) => it.join("="))].join(" "),
    ...children.flatMap((child) => print(child, `${indent}  `)),
  ];
  return [JSON.stringify(others), ...print(root, "")].join("\n");
}

export function generateProgram(seed: number): Program {
  return new Generator(seed).program();
}

type Options = Omit<Part, "kind" | "id" | "children">;

class Generator {
  readonly #random: SeededRandom;
  #ids = 0;

  constructor(seed: number) {
    this.#random = new SeededRandom(seed);
  }

  program(): Program {
    const size = this.#pick([4, 6, 9, 12, 16]);
    const root = this.#below(4) === 0 ? this.#withCleanUp(size) : this.#block(size);
    const count = partsOf(root).filter(isOperation).length;
    const cancellations = this.#pick([0, 0, 0, 0, 0, 0, 0, 1, 1, 1, 1, 2]);
    const cancelAt = Array.from({ length: cancellations }, () => 1 + this.#below(count * 0.7));
    return { root, cancelAt, failsOnce: this.#below(8) === 0, killAt: 1 + this.#below(count / 2) };
  }

  /** @param size roughly the number of operations */
  #any(size: number): Part {
    return size < 1.5 ? this.#operation() : this.#block(size);
  }

  #block(size: number): Part {
    const kind = this.#pick([
      ...([...COMBINATORS, "all", "all", "allSettled", "sequence", "sequence", "pool"] as const),
      ...(["helper", "ahead", "catch", "catch", "stoppable", "stoppable", "overtake"] as const),
    ]);
    const style = this.#below(3);
    const several = (count: number) =>
      Array.from({ length: count }, () => this.#any((size / count) * this.#pick([0.4, 1, 1.4])));
    switch (kind) {
      case "overtake":
        return this.#overtake(size);
      case "helper":
        return this.#part(kind, { amount: 1 + this.#below(5) }, () => [this.#any(size)]);
      case "stoppable":
        return this.#part(kind, {}, () => [this.#persistent(size)]);
      case "catch":
        return this.#part(kind, { style }, () => [this.#any(size * 0.7), this.#any(size * 0.3)]);
      case "ahead": {
        const early = () => (this.#below(3) === 0 ? this.#step() : this.#sdkPromise());
        return this.#part(kind, {}, () => [early(), this.#any(size - 1)]);
      }
      case "pool":
        return this.#part(kind, { amount: 2, style }, () => several(3 + this.#below(3)));
      default:
        return this.#part(kind, { style }, () => several(2 + this.#below(2)));
    }
  }

  /** The limit has one permit, so the last step hangs if any step before has kept that. */
  #withCleanUp(size: number): Part {
    return this.#part("sequence", {}, () => [
      this.#part("allSettled", {}, () => [this.#block(size)]),
      this.#part("step", { hasLimit: true }),
    ]);
  }

  /** Returns a block that would go on after a cancellation, as the loop of an agent does. */
  #persistent(size: number): Part {
    const turn = () => this.#part("allSettled", {}, () => [this.#any(size / 3), this.#operation()]);
    return this.#part("sequence", {}, () => [turn(), this.#any(size / 3)]);
  }

  /** Returns a step that ends only after the branch beside it, in which nothing may fail. */
  #overtake(size: number): Part {
    const harmless = () => {
      const kind = this.#pick(["step", "step", "run", "call", "sleep", "approval"] as const);
      return this.#part(kind, { amount: this.#duration() });
    };
    const length = Math.min(3, Math.ceil(size));
    return this.#part("all", { style: this.#below(3) }, () => {
      const fast = this.#part("sequence", {}, () => Array.from({ length }, harmless));
      const slow = this.#part(this.#pick(["step", "step", "run"] as const), { heldFor: fast.id });
      return this.#below(2) === 0 ? [slow, fast] : [fast, slow];
    });
  }

  #operation(): Part {
    const share = this.#below(23);
    if (share < 10) return this.#step();
    if (share < 16) return this.#sdkPromise();
    if (share < 17) return this.#part("state", {});
    if (share < 18) return this.#part("approval", { amount: this.#duration() });
    if (share < 19) return this.#part("append", {});
    if (share < 20) return this.#part("sdk", { timeoutMs: 20 }, () => [this.#sdkPromise()]);
    const shared = this.#below(2) === 0 && { isShared: true as const, style: this.#below(2) };
    const members = () => Array.from({ length: 2 + this.#below(2) }, () => this.#sdkPromise());
    return this.#part("sdk", { combinator: this.#pick(COMBINATORS), ...shared }, members);
  }

  #step(): Part {
    const timeoutMs = this.#below(6) === 0 && this.#pick([1, 20, 50, 3_600_000]);
    const id = this.#ids + 1;
    return this.#part("step", {
      amount: this.#duration(),
      ...this.#failure(["terminally", "terminally", "once", "once"], 13),
      ...(this.#below(3) === 0 && { hasLimit: true }),
      ...(this.#below(8) === 0 && { isStreamed: true }),
      ...(this.#below(4) === 0 && { maxAttempts: this.#pick([1, 3]) }),
      ...(timeoutMs && { timeoutMs }),
      // Only its own timeout ends this step.
      ...(timeoutMs === 50 && { heldFor: id }),
    });
  }

  #sdkPromise(): Part {
    const kind = this.#pick(["run", "run", "call", "call", "sleep", "awakeable"] as const);
    const ways = kind === "run" ? (["terminally", "once"] as const) : (["terminally"] as const);
    const failure = kind === "sleep" ? {} : this.#failure(ways, 9);
    return this.#part(kind, { amount: this.#duration(), ...failure });
  }

  #failure(ways: readonly NonNullable<Part["fails"]>[], among: number): Options {
    const fails = ways[this.#below(among)];
    return fails === undefined ? {} : { fails };
  }

  #part(kind: Part["kind"], options: Options, children: () => Part[] = () => []): Part {
    return { kind, id: ++this.#ids, ...options, children: children() };
  }

  #duration(): number {
    return this.#pick([0, 0, 5, 20, 60]);
  }

  #pick<T>(choices: readonly T[]): T {
    return this.#random.pick(choices);
  }

  #below(bound: number): number {
    return Math.floor(this.#random.next() * bound);
  }
}
