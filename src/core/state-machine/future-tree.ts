import { assertNever } from "#base/assert";
import type { Future } from "#core/model/index";
import { signalKey } from "./notification-head.ts";
import type { NotificationKey, NotificationOutcome } from "./partition-state.ts";

type Outcome = "pending" | NotificationOutcome | "either";
type Counts = Record<Outcome, number>;

interface Node {
  readonly future: Future;
  readonly parent: Node | undefined;
  /** Index among the children of the parent. */
  readonly position: number;
  readonly children: Node[];
  /** Counts the outcomes of the node's leaves: its completions and signals. */
  readonly own: Counts;
  /** Counts the outcomes of the node's children. */
  readonly nested: Counts;
  /** The first leaf that has an outcome, in the order in which the future lists them. */
  firstOwn: { readonly position: number; readonly outcome: Outcome } | undefined;
  /** Index of the first child that is not pending, or the number of children if all are pending. */
  firstDone: number;
  outcome: Outcome;
}

/**
 * Evaluates an awaited future incrementally, to decide when a suspended invocation must resume.
 *
 * Each node counts the outcomes of its leaves and children. A new notification updates the nodes
 * that wait for it, and their ancestors only as far as an outcome changes. The outcome `either`
 * means that a node is done, but only the SDK can tell whether it succeeded.
 */
export class FutureTree {
  readonly #root: Node;
  /**
   * The number of tree nodes whose outcome only the SDK can determine, because a child that could
   * settle the node early has finished with an unknown outcome.
   */
  #stops = 0;
  #size = 0;
  /** The leaves that wait for each notification. Built when the first notification arrives. */
  #waiting: Map<NotificationKey, { readonly node: Node; readonly position: number }[]> | undefined;

  constructor(future: Future, notifications: ReadonlyMap<NotificationKey, NotificationOutcome>) {
    this.#root = this.#build(future, notifications, { parent: undefined, position: 0 });
  }

  /**
   * True if the handler should resume: the whole future is done, or the SDK must evaluate a part.
   */
  get isResolved(): boolean {
    return this.#root.outcome !== "pending" || this.#stops > 0;
  }

  /** The total number of nodes and leaves. */
  get size(): number {
    return this.#size;
  }

  /** Records the outcome of a notification, which must be the first with its key. */
  note(key: NotificationKey, outcome: NotificationOutcome): void {
    this.#waiting ??= findWaiting(this.#root, new Map());
    for (const { node, position } of this.#waiting.get(key) ?? []) {
      node.own.pending--;
      takeOwn(node, position, outcome);
      this.#update(node);
    }
  }

  #build(
    future: Future,
    notifications: ReadonlyMap<NotificationKey, NotificationOutcome>,
    { parent, position }: Pick<Node, "parent" | "position">,
  ): Node {
    const node: Node = {
      future,
      parent,
      position,
      children: [],
      own: noOutcomes(),
      nested: noOutcomes(),
      firstOwn: undefined,
      firstDone: 0,
      outcome: "pending",
    };
    for (const [index, child] of future.nested.entries()) {
      const built = this.#build(child, notifications, { parent: node, position: index });
      node.children.push(built);
      node.nested[built.outcome]++;
    }
    findFirstDone(node);
    const keys = keysOf(future);
    for (const [index, key] of keys.entries()) {
      takeOwn(node, index, notifications.get(key) ?? "pending");
    }
    this.#size += 1 + keys.length;
    this.#setOutcome(node, evaluate(node));
    return node;
  }

  /** Propagates a node's change towards the root, until an outcome stays the same. */
  #update(changed: Node): void {
    let node = changed;
    for (;;) {
      const { outcome: before, parent } = node;
      const after = evaluate(node);
      if (after === before) return;
      this.#setOutcome(node, after);
      if (parent === undefined) return;
      parent.nested[before]--;
      parent.nested[after]++;
      if (after !== "pending") parent.firstDone = Math.min(parent.firstDone, node.position);
      else if (parent.firstDone === node.position) findFirstDone(parent);
      node = parent;
    }
  }

  #setOutcome(node: Node, outcome: Outcome): void {
    if (canShortCircuit(node.future)) {
      if (node.outcome === "either") this.#stops--;
      if (outcome === "either") this.#stops++;
    }
    node.outcome = outcome;
  }
}

function noOutcomes(): Counts {
  return { pending: 0, success: 0, failure: 0, either: 0 };
}

function keysOf({ completions, signals, namedSignals }: Future): readonly NotificationKey[] {
  if (signals.length + namedSignals.length === 0) return completions;
  return [...completions, ...signals.map(signalKey), ...namedSignals];
}

function findWaiting(
  node: Node,
  waiting: Map<NotificationKey, { readonly node: Node; readonly position: number }[]>,
): typeof waiting {
  for (const [position, key] of keysOf(node.future).entries()) {
    const present = waiting.get(key);
    if (present === undefined) waiting.set(key, [{ node, position }]);
    else present.push({ node, position });
  }
  for (const child of node.children) findWaiting(child, waiting);
  return waiting;
}

function takeOwn(node: Node, position: number, outcome: Outcome): void {
  node.own[outcome]++;
  if (outcome === "pending" || position > (node.firstOwn?.position ?? position)) return;
  node.firstOwn = { position, outcome };
}

/** Advances `firstDone` past pending children. All children before it are known to be pending. */
function findFirstDone(node: Node): void {
  const { children } = node;
  while (children[node.firstDone]?.outcome === "pending") node.firstDone++;
}

/**
 * Returns true if the node short-circuits: one child can settle it with one outcome, while the
 * opposite outcome needs all children.
 */
function canShortCircuit({ combinator }: Future): boolean {
  return (
    combinator === "first-succeeded-or-all-failed" || combinator === "all-succeeded-or-first-failed"
  );
}

/** Computes the outcome of a node from those of its leaves and children. */
function evaluate(node: Node): Outcome {
  const { own, nested } = node;
  const isOneMissing = own.pending + nested.pending > 0;
  const { combinator } = node.future;
  switch (combinator) {
    case "unknown": {
      const done = own.success + own.failure + nested.success + nested.failure + nested.either;
      return done > 0 ? "either" : "pending";
    }
    case "first-completed":
      return node.firstOwn?.outcome ?? node.children[node.firstDone]?.outcome ?? "pending";
    case "all-completed":
      return isOneMissing ? "pending" : "success";
    case "first-succeeded-or-all-failed":
    case "all-succeeded-or-first-failed": {
      const isRace = combinator === "first-succeeded-or-all-failed";
      const [deciding, other] = isRace
        ? (["success", "failure"] as const)
        : (["failure", "success"] as const);
      if (own[deciding] + nested[deciding] > 0) return deciding;
      // A child is done, but only the SDK can tell its outcome, so the handler must resume.
      if (nested.either > 0) return "either";
      return isOneMissing ? "pending" : other;
    }
    default:
      return assertNever(combinator);
  }
}
