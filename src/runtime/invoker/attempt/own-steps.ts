/**
 * Tracks the `ctx.run` steps that a handler has announced and that have no result yet. Only the
 * handler can produce their results, so the next attempt has to run them.
 */
import {
  CANCEL_SIGNAL,
  COMMAND_TYPES,
  completionIdsOfCommand,
  type Future,
  isNotificationType,
  type JournalEntry,
  NOTIFICATION_TYPES,
  peekNotification,
} from "#core/model/index";
import type { RelatedCommand } from "./failure-cause.ts";

/** Commands of unfinished steps by completion id. */
export type UnfinishedSteps = ReadonlyMap<number, RelatedCommand>;

/** Finds the unfinished steps of a journal; undefined if there are none. */
export function findUnfinishedSteps(
  entries: readonly JournalEntry[],
): Map<number, RelatedCommand> | undefined {
  let openCount = 0;
  for (const { type } of entries) {
    if (type === COMMAND_TYPES.run) openCount++;
    else if (type === NOTIFICATION_TYPES.run) openCount--;
  }
  if (openCount <= 0) return undefined;
  const search = new UnfinishedStepSearch();
  search.add(entries);
  return search.steps;
}

/**
 * Finds a journal's unfinished `ctx.run` steps incrementally, as its entries are read in pieces.
 */
export class UnfinishedStepSearch {
  readonly steps = new Map<number, RelatedCommand>();
  #index = 0;

  add(entries: readonly JournalEntry[]): void {
    for (const { type, body } of entries) {
      if (type === COMMAND_TYPES.run)
        addUnfinishedStep(this.steps, { index: this.#index, type, body });
      if (!isNotificationType(type)) this.#index++;
      if (type !== NOTIFICATION_TYPES.run) continue;
      const { id } = peekNotification(body);
      if (id.kind === "completion") this.steps.delete(id.completionId);
    }
  }
}

export function addUnfinishedStep(
  steps: Map<number, RelatedCommand>,
  command: RelatedCommand,
): void {
  for (const id of completionIdsOfCommand(command.type, command.body)) steps.set(id, command);
}

export function findAwaitedStep(
  future: Future,
  steps: UnfinishedSteps,
): RelatedCommand | undefined {
  const id = future.completions.find((completionId) => steps.has(completionId));
  if (id !== undefined) return steps.get(id);
  for (const child of future.nested) {
    const step = findAwaitedStep(child, steps);
    if (step !== undefined) return step;
  }
  return undefined;
}

/**
 * Returns an awaited future without the handler's unfinished `ctx.run` steps, which cannot complete
 * while the invocation is suspended.
 *
 * So `step or awakeable` and `step and awakeable` both become `awakeable`. The step runs again when
 * the invocation resumes.
 * @returns undefined if only the cancellation signal remains
 */
export function futureWithoutUnfinishedSteps(
  future: Future,
  steps: UnfinishedSteps,
): Future | undefined {
  const { rest } = withoutSteps(future, steps);
  return hasOthers(rest) ? rest : undefined;
}

/**
 * A future with its unfinished `ctx.run` steps removed. `isGiven` is true if those steps alone
 * would resolve it.
 */
interface Remainder {
  readonly rest: Future;
  readonly isGiven: boolean;
}

function withoutSteps(future: Future, steps: UnfinishedSteps): Remainder {
  const { combinator, signals, namedSignals } = future;
  const needsAll = combinator === "all-completed" || combinator === "all-succeeded-or-first-failed";
  const children = future.nested.map((child) => withoutSteps(child, steps));
  const completions = future.completions.filter((id) => !steps.has(id));
  const givenCount = future.completions.length - completions.length;
  const isGiven = needsAll
    ? completions.length + signals.length + namedSignals.length === 0 &&
      children.every((child) => child.isGiven)
    : givenCount > 0 || children.some((child) => child.isGiven);
  const nested = children
    .filter((child) => !(needsAll && child.isGiven) && !isEmpty(child.rest))
    .map(({ rest }) => rest);
  return { rest: { ...future, completions, nested }, isGiven };
}

function isEmpty({ completions, signals, namedSignals, nested }: Future): boolean {
  return completions.length + signals.length + namedSignals.length + nested.length === 0;
}

/** True if the future awaits anything other than the cancellation signal. */
function hasOthers({ completions, signals, namedSignals, nested }: Future): boolean {
  return (
    completions.length > 0 ||
    namedSignals.length > 0 ||
    signals.some((index) => index !== CANCEL_SIGNAL) ||
    nested.some(hasOthers)
  );
}
