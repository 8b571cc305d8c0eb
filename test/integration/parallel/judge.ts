/** The rules of parallel work, as checks of what the ledger has written down about one call. */
import type { Answer, Event, Outcome } from "./messages.ts";
import { isOperation, type Part, type Program, partsOf } from "./program.ts";

/** The ledger adds its own deeds to the events of the handler. */
export type Entry =
  | (Event & { readonly attempt: string })
  | { readonly type: "answer"; readonly id: number; readonly result: Answer["result"] }
  | { readonly type: "note"; readonly text: string }
  | { readonly type: "cancel" }
  | { readonly type: "kill" };

type Move = Extract<Entry, { type: "begin" | "end" }>;

export interface History {
  readonly program: Program;
  readonly isOldOrder: boolean;
  readonly entries: readonly Entry[];
}

/** Returns what is wrong, each with the name of its rule before a colon. */
export function judge(history: History): string[] {
  const attempts = attemptsOf(history.entries);
  return [
    ...checkActions(history),
    ...checkReplays(attempts),
    ...checkRounds(history),
    ...attempts.flatMap((moves) => [
      ...checkValues(history, moves),
      ...checkCancellation(history, moves),
    ]),
  ];
}

/** Leaves out what a replay repeats in the same order. */
export function printHistory({ entries }: History): string {
  const first: string[] = [];
  const counts = new Map<string, number>();
  const lines = entries.flatMap((entry) => {
    const [attempt, text] = ["attempt" in entry ? entry.attempt : "", printEntry(entry)];
    if (entry.type === "begin" || entry.type === "end") {
      const index = counts.get(attempt) ?? 0;
      counts.set(attempt, index + 1);
      if (first[index] === text) return [];
      first[index] ??= text;
    }
    return `${attempt.padEnd(8)} ${text}`;
  });
  return lines.join("\n");
}

function printEntry(entry: Entry): string {
  const { attempt: _, type, ticket: __, link: ___, ...others } = entry as Record<string, unknown>;
  return [type, ...Object.values(others)].join(" ");
}

/** Returns what each attempt has begun and seen, up to the end of its program. */
function attemptsOf(entries: readonly Entry[]): Move[][] {
  const moves = entries.filter((entry) => entry.type === "begin" || entry.type === "end");
  return [...Map.groupBy(moves, ({ attempt }) => attempt).values()].map((own) => {
    const last = own.findIndex(({ type, id }) => type === "end" && id === own[0]?.id);
    return last < 0 ? own : own.slice(0, last + 1);
  });
}

/** An action starts again only after its own ordinary error, or if a kill has lost its result. */
function* checkActions({ program, entries }: History): Generator<string> {
  for (const part of partsOf(program.root)) {
    let mayStart = true;
    let hasEnded = false;
    for (const entry of entries) {
      if (entry.type === "kill") mayStart = true;
      if (!("id" in entry) || entry.id !== part.id) continue;
      if (entry.type === "end") hasEnded = true;
      if (entry.type === "answer" && entry.result === "ordinary error")
        mayStart ||= part.maxAttempts !== 1;
      if (entry.type !== "action") continue;
      if (!mayStart) yield `repeated action: #${part.id} has started again`;
      else if (hasEnded) yield `late action: #${part.id} has started after its outcome was seen`;
      mayStart = false;
    }
  }
}

/** A kill may end a replay early, so each attempt is compared with the longest before it. */
function* checkReplays(attempts: readonly Move[][]): Generator<string> {
  let longest: string[] = [];
  for (const moves of attempts) {
    const seen = moves.map(printEntry);
    const at = seen.findIndex((move, index) => move !== (longest[index] ?? move));
    if (at >= 0) yield `order: ${moves[0]?.attempt} has "${seen[at]}" instead of "${longest[at]}"`;
    if (seen.length > longest.length) longest = seen;
  }
}

function* checkValues({ program, entries }: History, moves: readonly Move[]): Generator<string> {
  const parts = new Map(partsOf(program.root).map((part) => [part.id, part]));
  const isCancelled = entries.some(({ type }) => type === "cancel");
  const answers = entries.filter((entry) => entry.type === "answer");
  const own = ({ kind, id, fails, maxAttempts, timeoutMs = Infinity }: Part): Outcome[] => {
    if (kind !== "step" && kind !== "run") return [`${fails ? "failure" : "value"} ${id}`];
    const given = answers.filter((answer) => answer.id === id);
    return [
      ...given.flatMap(({ result }) => {
        if (result === "value") return `value ${id}`;
        return result === "terminal error" || maxAttempts === 1 ? `failure ${id}` : [];
      }),
      ...(timeoutMs < 1_000 ? ["timeout"] : []),
    ];
  };
  const isRight = (part: Part, outcome: Outcome, before: readonly Move[]): boolean => {
    if (outcome === "cancelled") return isCancelled;
    if (!isOperation(part)) return !outcome.startsWith("unexpected");
    if (part.kind === "state") return outcome === `value ${lastWriter(part, before, parts)}`;
    if (part.kind !== "sdk") return own(part).includes(outcome);
    if (outcome === "timeout") return part.timeoutMs !== undefined;
    const members = outcome.split(",");
    if (members.length === 1) return part.children.flatMap(own).includes(outcome);
    return part.children.every((child, index) => isRight(child, members[index] ?? "", before));
  };
  for (const move of moves) {
    if (move.type === "end" && !isRight(parts.get(move.id) as Part, move.outcome, moves))
      yield `wrong outcome: #${move.id} has got "${move.outcome}"`;
  }
}

/** Returns the id that the state had when this part read it. A stopped block writes nothing. */
function lastWriter(reader: Part, moves: readonly Move[], parts: Map<number, Part>): number {
  const stopped = findStopped([...parts.values()], moves);
  const writers = moves
    .filter(({ type, id }) => type === "begin" && parts.get(id)?.kind === "state")
    .map(({ id }) => id)
    .filter((id) => !stopped.has(id));
  return writers[writers.indexOf(reader.id) - 1] ?? 0;
}

function indexOfCancellation(moves: readonly Move[]): number {
  return moves.findIndex((move) => move.type === "end" && move.outcome === "cancelled");
}

/** Returns the operations that an attempt has begun in a block after its cancellation. */
function findStopped(parts: readonly Part[], moves: readonly Move[]): Set<number> {
  const at = indexOfCancellation(moves);
  const begun = new Set(moves.slice(0, at).map(({ id }) => id));
  const blocks = parts.filter(({ kind, id }) => at >= 0 && kind === "stoppable" && begun.has(id));
  const inner = blocks.flatMap(partsOf).filter(isOperation);
  const early = inner.filter(({ id }) => begun.has(id)).flatMap(partsOf);
  return new Set(inner.filter((part) => !early.includes(part)).map(({ id }) => id));
}

/** A cancellation rejects all that is awaited, once. Only in `stoppable` does it last. */
function* checkCancellation(history: History, moves: readonly Move[]): Generator<string> {
  const at = indexOfCancellation(moves);
  if (at < 0) return;
  const { program, entries, isOldOrder } = history;
  const parts = partsOf(program.root);
  const stopped = findStopped(parts, moves);
  for (const entry of entries) {
    if ((entry.type === "action" || entry.type === "awakeable") && stopped.has(entry.id))
      yield `stoppable: #${entry.id} has started after the cancellation`;
  }
  const begun = new Set(moves.slice(0, at).map(({ id }) => id));
  const unawaited = parts.flatMap(({ kind, children }) => (kind === "ahead" ? children[0] : []));
  for (const move of moves.slice(at)) {
    const part = parts.find(({ id }) => id === move.id) as Part;
    if (move.type !== "end") continue;
    const isCancelled = move.outcome === "cancelled";
    if (stopped.has(part.id) || (part.kind === "stoppable" && begun.has(part.id))) {
      if (!isCancelled) yield `stoppable: #${part.id} has got "${move.outcome}"`;
    } else if (!isOperation(part) || unawaited.includes(part)) continue;
    else if (begun.has(part.id)) {
      if (!isCancelled && !isOldOrder) yield `cancellation: it has missed #${part.id}`;
    } else if (isCancelled && program.cancelAt.length === 1)
      yield `cancellation: it has hit #${part.id}, which began later`;
  }
}

/**
 * The steps that a combinator begins are one round. A failure waits for all of them. In the old
 * order every outcome does, and they come in their starting order.
 */
function* checkRounds({ program, entries, isOldOrder }: History): Generator<string> {
  if (isOldOrder && program.cancelAt.length > 0) return;
  const indexOf = (type: Entry["type"], { id }: Part) =>
    entries.findIndex((entry) => entry.type === type && "id" in entry && entry.id === id);
  const hasFinished = (step: Part, before: number) =>
    entries.slice(0, before).some((entry) => {
      if (entry.type === "leave") return entry.id === step.id;
      if (entry.type !== "answer" || entry.id !== step.id) return false;
      return entry.result !== "ordinary error" || step.maxAttempts === 1;
    });
  for (const { kind, children } of partsOf(program.root)) {
    if (!["all", "allSettled", "race", "any"].includes(kind)) continue;
    const steps = children.filter((it) => it.kind === "step" && it.timeoutMs === undefined);
    const ends = steps.map((step) => indexOf("end", step)).filter((index) => index >= 0);
    for (const index of ends) {
      const { id, outcome } = entries[index] as Extract<Entry, { type: "end" }>;
      const open = steps.find((step) => !hasFinished(step, index));
      if (open !== undefined && (isOldOrder || outcome.startsWith("failure")))
        yield `round: the outcome of #${id} has not waited for #${open.id}`;
    }
    if (isOldOrder && ends.some((index, place) => index < (ends[place - 1] ?? 0)))
      yield `round: the steps beside #${steps[0]?.id} have left their starting order`;
  }
}
