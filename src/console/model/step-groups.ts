/**
 * Joins a run's calls of built-in services with the steps that they serve, so that a step with a
 * limit, a streamed step or an approval is one row.
 *
 * The journal does not say which step a call serves. A permit's name ties its request to its
 * release, and a stream's name ties `open` to `commit`. A step joins such a pair if it names the
 * committed draft, or if nothing else ran between the two. Otherwise the pair is a row of its own.
 */
import type { AmountsView } from "#core/api-types/built-in-steps";
import type { TargetView } from "#core/api-types/views";
import { streamNameOfTarget } from "#core/journal/called-stream";
import { groupApprovals } from "./approvals.ts";
import type { Step, StepGroup } from "./step.ts";
import { joinSteps, partsOf, replaceParts, stepsBetween } from "./step-parts.ts";

/** The kinds of rows for which a handler may hold a permit or a draft. */
const WORK = new Set(
  "run,call,sleep,attach to,promise,signal,stream,draft,approval,callback".split(","),
);

/**
 * Returns the rows of a journal, or of a part of it.
 * @param own the target of the run, which tells the promises of its own workflow from others
 */
export function groupSteps(steps: readonly Step[], own: TargetView | undefined): readonly Step[] {
  // A node of an earlier version sends no `endIndex`, without which nothing can be paired.
  const usesBuiltIn = steps.some(({ called }) => called?.service.startsWith("stet."));
  if (!usesBuiltIn || steps.every(({ endIndex }) => endIndex === undefined)) return steps;
  return groupPermits(groupDrafts(groupApprovals(steps, own))).map(nameSingleCall);
}

/** Two calls between which a handler holds a draft or a permit. */
interface Span {
  readonly first: Step;
  last?: Step;
}

function groupDrafts(steps: readonly Step[]): readonly Step[] {
  const spans: Span[] = [];
  const open = new Map<string, Span>();
  const writers = new Map<string, Step>();
  for (const step of steps) {
    if (step.builtIn?.is === "draft") writers.set(step.builtIn.draft, step);
    const stream = streamNameOfTarget(step.called);
    if (stream === undefined) continue;
    const { handler } = step.called ?? {};
    const span = open.get(stream);
    if (handler === "open") {
      const opened = { first: step };
      spans.push(opened);
      if (step.failure === undefined) open.set(stream, opened);
    } else if (span !== undefined && (handler === "commit" || handler === "abandon")) {
      span.last = step;
      open.delete(stream);
    }
  }
  const named = ({ last }: Span) =>
    last?.builtIn?.is === "commit" ? writers.get(last.builtIn.draft) : undefined;
  const taken = new Set(spans.map(named));
  const guesses = new Map(
    spans.map((span) => [span, named(span) ? undefined : onlyWorkIn(steps, span, taken)]),
  );
  const claims = Map.groupBy(guesses.values(), (step) => step);
  const groups = spans.map((span) => {
    const guess = guesses.get(span);
    const isCertain = guess?.kind === "run" && claims.get(guess)?.length === 1;
    const writer = named(span) ?? (isCertain ? guess : undefined);
    // A step can commit only one draft, so a second commit of the same draft stands alone.
    if (span.last?.builtIn?.is === "commit") writers.delete(span.last.builtIn.draft);
    return draftGroupOf(span, writer);
  });
  return replaceParts(steps, groups);
}

function draftGroupOf({ first, last }: Span, lead: Step | undefined): Step {
  const name = streamNameOfTarget(first.called) ?? "";
  const commit = last?.builtIn?.is === "commit" ? last.builtIn : undefined;
  const stream = {
    name,
    messages: commit?.messages ?? undefined,
    isAbandoned: last?.called?.handler === "abandon",
  };
  const group = joinSteps([first, lead, last], { lead, stream });
  if (lead === undefined) {
    const isOpen = last === undefined && first.failure === undefined;
    return {
      ...group,
      kind: "draft",
      name,
      ...(isOpen && { endMs: undefined, endIndex: undefined }),
    };
  }
  const { result } = lead;
  const text = lead.builtIn?.is === "draft" ? lead.builtIn.result : null;
  return { ...group, kind: "stream", ...(result && text && { result: { ...result, text } }) };
}

function groupPermits(steps: readonly Step[]): readonly Step[] {
  const spans: Span[] = [];
  const held = new Map<string, Span>();
  for (const step of steps) {
    const { builtIn } = step;
    if (builtIn?.is === "acquire") {
      const span = { first: step };
      spans.push(span);
      if (builtIn.permit !== null) held.set(builtIn.permit, span);
    } else if (builtIn?.is === "release") {
      const span = held.get(builtIn.permit);
      if (span !== undefined) span.last = step;
      held.delete(builtIn.permit);
    }
  }
  const unreleased = Map.groupBy(held.values(), limitOf);
  // A step takes one permit of each limit. So a step that has one is no candidate for the permits
  // that are released later, which resolves most steps in parallel.
  const taken = new Map<string, Set<Step>>();
  const served = new Map<Step, Span[]>();
  const alone: Span[] = [];
  const releasedAt = ({ last }: Span) => last?.index ?? Number.MAX_SAFE_INTEGER;
  for (const span of spans.toSorted((left, right) => releasedAt(left) - releasedAt(right))) {
    const limit = limitOf(span);
    const others = taken.get(limit) ?? new Set();
    const hasRival = span.last === undefined && unreleased.get(limit)?.length !== 1;
    const work = hasRival ? undefined : onlyWorkIn(steps, span, others);
    if (work === undefined || (work.kind !== "run" && work.kind !== "stream")) alone.push(span);
    else {
      taken.set(limit, others.add(work));
      served.set(work, [span, ...(served.get(work) ?? [])]);
    }
  }
  return replaceParts(steps, [
    ...alone.map((span) => ({ ...withPermits([span]), kind: "permit", name: limitOf(span) })),
    ...[...served].map(([work, permits]) => withPermits(permits, work)),
  ]);
}

function limitOf({ first: { builtIn } }: Span): string {
  return builtIn?.is === "acquire" ? builtIn.limit : "";
}

function withPermits(spans: readonly Span[], work?: Step): Step {
  const permits = spans.map((span): StepGroup["permits"][number] => {
    const { first, last } = span;
    const cost: AmountsView = first.builtIn?.is === "acquire" ? first.builtIn.cost : {};
    const used = last?.builtIn?.is === "release" ? last.builtIn.used : undefined;
    return { limit: limitOf(span), request: first, cost, used };
  });
  const calls = spans.flatMap(({ first, last }) => [first, last]);
  if (work === undefined) return joinSteps(calls, { permits });
  const details = { ...work.group, lead: work.group?.lead ?? work, permits };
  const { kind, result } = work;
  return { ...joinSteps([...calls, ...partsOf(work)], details), kind, result };
}

/**
 * Returns the row that ran within a span, if there is exactly one. A row that has not ended counts,
 * since it may have been cancelled.
 */
function onlyWorkIn(
  steps: readonly Step[],
  { first, last }: Span,
  taken: ReadonlySet<Step | undefined>,
): Step | undefined {
  if (first.endIndex === undefined || first.failure !== undefined) return undefined;
  const end = last?.index ?? Number.POSITIVE_INFINITY;
  const within = stepsBetween(steps, first.endIndex, end)?.filter((step) => {
    const isHelper = step.called?.service.startsWith("stet.") === true;
    return WORK.has(step.kind) && !isHelper && !taken.has(step) && (step.endIndex ?? 0) < end;
  });
  return within?.length === 1 ? within[0] : undefined;
}

/** Names a call of a built-in service that is part of no group, and leaves out its token. */
function nameSingleCall(step: Step): Step {
  const { service, handler = "" } = step.called ?? {};
  const stream = streamNameOfTarget(step.called);
  if (stream === undefined && service !== "stet.links" && service !== "stet.limits") return step;
  const hasToken = service === "stet.links" || handler === "share";
  const details = stream === undefined ? {} : { stream: { name: stream, isAbandoned: false } };
  const group = joinSteps([step], { ...details, lead: hasToken ? undefined : step });
  if (stream !== undefined) return { ...group, kind: handler, name: `stream ${stream}` };
  if (service === "stet.links") return { ...group, kind: "link", name: handler };
  const isRead = handler === "budgets";
  return { ...group, kind: isRead ? "read" : handler, name: isRead ? handler : "permit" };
}
