/**
 * Describes in a sentence what an invocation is doing. The console, the CLI and lists all show this
 * sentence.
 */
import { formatElapsed } from "#base/elapsed";
import type { InvocationView, SentencePart, WaitingFor } from "#core/api-types/views";
import { describeCallGroupWait } from "./describe-group-wait.ts";
import { describeHeldResources } from "./describe-holds.ts";
import { describeLimitWait, nameOfLimit } from "./describe-limit-wait.ts";
import { describeMissingHandler } from "./missing-code.ts";
import {
  formatCountWithNoun,
  formatOrdinal,
  hint,
  plain,
  quoted,
  strong,
  timeSincePart,
  timeUntilPart,
} from "./sentence-parts.ts";

/** The fields of an invocation's view from which its sentence is built. */
export type DescribedInvocation = Pick<
  InvocationView,
  | "id"
  | "state"
  | "created_at"
  | "started_at"
  | "ended_at"
  | "tries"
  | "next_try_at"
  | "failure"
  | "waiting_for"
  | "waits_omitted"
  | "needs"
  | "behind"
  | "holds"
  | "answered_by"
  | "step_count"
  | "missing_code"
  | "is_being_cancelled"
>;

type Parts = readonly SentencePart[];

/** Data that the sentence needs besides the invocation itself. */
interface SentenceContext {
  readonly nowMs: number;
  /**
   * The invocation that holds the object's lock, if the described invocation waits for that lock.
   */
  readonly holder?: DescribedInvocation | undefined;
}

export function describeInvocation(
  invocation: DescribedInvocation,
  around: SentenceContext,
): Parts {
  const { state, missing_code: missing } = invocation;
  const isCancelled = invocation.is_being_cancelled === true;
  const doing = [
    ...(isCancelled ? [strong("Being cancelled"), plain(". ")] : []),
    ...describeState(invocation, around),
    ...describeRun(invocation),
    ...describeBehind(invocation),
    ...describeHeldResources(invocation.holds ?? []),
  ];
  if (!missing || missing.is_running) return doing;
  return [...describeMissingHandler(missing, state), plain(" "), ...doing];
}

function describeRun({ answered_by: id }: DescribedInvocation): Parts {
  if (!id) return [];
  return [
    plain(" That is the result of its group's run "),
    { text: id, is: "invocation", id },
    plain("."),
  ];
}

function describeBehind({ behind = 0 }: DescribedInvocation): Parts {
  if (behind === 0) return [];
  const others = behind === 1 ? "1 other waits" : `${behind.toLocaleString("en")} others wait`;
  return [plain(" It holds its key: "), strong(others), plain(".")];
}

function describeState(invocation: DescribedInvocation, { nowMs, holder }: SentenceContext): Parts {
  const { state, waiting_for: waits, step_count: steps } = invocation;
  const [first] = waits;
  switch (state) {
    case "succeeded": {
      // The count includes the input and the output.
      const taken = steps > 2 ? `, ${formatCountWithNoun(steps - 2, "step")}` : "";
      return [strong("Finished"), plain(` after ${tookOf(invocation)}${taken}.`)];
    }
    case "cancelled":
    case "killed":
      return [strong(state === "killed" ? "Killed" : "Cancelled"), plain(afterOf(invocation))];
    case "failed":
      return [strong("Failed"), plain(` after ${tookOf(invocation)}`), ...errorOf(invocation)];
    case "failing":
      return describeFailing(invocation, nowMs);
    case "paused":
      return [strong("Paused"), ...errorOf(invocation), hint(" It continues when it is resumed.")];
    case "scheduled":
      if (first?.kind !== "start") return [strong("Starts later"), plain(".")];
      return [
        strong("Starts later"),
        plain(", in "),
        timeUntilPart(timeOf(first.until), nowMs),
        plain("."),
      ];
    case "queued":
      return describeQueue(invocation, { nowMs, holder });
    case "waiting":
      return describeWaits(invocation, nowMs);
    case "running":
      return describeRunning(invocation, nowMs);
  }
}

function timeOf(text: string): number {
  return Date.parse(text);
}

function tookOf({ created_at, started_at, ended_at }: DescribedInvocation): string {
  return formatElapsed(timeOf(ended_at ?? created_at) - timeOf(started_at ?? created_at));
}

function afterOf(invocation: DescribedInvocation): string {
  return invocation.started_at === null ? " before it began." : ` after ${tookOf(invocation)}.`;
}

function errorOf({ failure }: DescribedInvocation): Parts {
  if (failure === null) return [plain(".")];
  const end = /[.!?]$/.test(failure.message) ? [] : [plain(".")];
  return [plain(": "), quoted(failure.message), ...end];
}

function describeFailing(invocation: DescribedInvocation, nowMs: number): Parts {
  const { tries, failure, next_try_at: next } = invocation;
  const step = failure?.step ?? "";
  const at = step === "" ? [] : [plain(" at “"), quoted(step), plain("”")];
  const limit = invocation.waiting_for.find((wait) => wait.kind === "limit");
  const isHeld = limit !== undefined && limit.step_index === null;
  const isWaiting = next !== null && timeOf(next) > nowMs;
  const isOutage = invocation.waiting_for.some((wait) => wait.kind === "retry" && wait.is_outage);
  // `tries` is too low or null after a restart, unless the format stores it.
  const failed = (isWaiting || isHeld || tries === null ? tries : tries - 1) ?? 1;
  return [
    strong(failed > 1 ? `Try ${failed} failed` : "Failing"),
    ...at,
    ...errorOf(invocation),
    ...(isHeld
      ? [plain(" "), ...describeLimitWait(limit, nowMs)]
      : isWaiting
        ? [
            plain(` Next try ${isOutage ? "when its deployment is back, at the latest " : ""}in `),
            timeUntilPart(timeOf(next), nowMs),
            plain("."),
          ]
        : [plain(" It is being tried again.")]),
  ];
}

function describeQueue(
  { id, waiting_for: [wait] }: DescribedInvocation,
  { nowMs, holder }: SentenceContext,
): Parts {
  const for_ = wait?.since ? [plain(" for "), timeSincePart(timeOf(wait.since), nowMs)] : [];
  if (wait?.kind === "limit") return describeLimitWait(wait, nowMs);
  if (wait?.kind === "group") return describeCallGroupWait(wait, id, nowMs);
  if (wait?.kind === "release") {
    const end = plain(": the cluster is paused until an operator resumes that.");
    return [strong("Waits for its service to be resumed"), end];
  }
  if (wait?.kind === "queue") {
    const end = plain(": it continues when an operator resumes that.");
    return [strong("Its queue is paused"), plain(" ("), quoted(wait.queue), plain(")"), end];
  }
  if (wait?.kind !== "lock") {
    return [strong("Waits for capacity"), ...for_, plain(": its node is at its limit.")];
  }
  const positionParts = [strong(`${formatOrdinal(wait.position)} in line`)];
  if (wait.holder === null) return [...positionParts, ...for_, plain(".")];
  return [
    ...positionParts,
    plain(" behind "),
    { text: wait.holder.handler, is: "invocation", id: wait.holder.id },
    ...(holder === undefined ? [] : [plain(", which "), ...doing(holder, nowMs)]),
    plain("."),
  ];
}

/**
 * Describes what the invocation that holds an object's lock is doing, as a clause that follows
 * "which".
 */
function doing(invocation: DescribedInvocation, nowMs: number): Parts {
  const [first] = invocation.waiting_for;
  const { missing_code: missing } = invocation;
  if (missing && !missing.is_running) return [plain("has lost its deployment")];
  if (invocation.state === "failing")
    return [plain("keeps failing"), ...errorOf(invocation).slice(0, 2)];
  if (invocation.state === "paused") return [plain("is paused")];
  if (invocation.state === "queued" && first?.kind === "queue") {
    return [plain("waits until its queue is resumed")];
  }
  if (first?.kind === "release") return [plain("waits for its service to be resumed")];
  if (first?.kind === "limit") return [plain("waits for "), ...nameOfLimit(first)];
  if (invocation.state !== "waiting" || first === undefined) return [plain("is running")];
  if (first.kind === "timer")
    return [plain("sleeps for another "), timeUntilPart(timeOf(first.until), nowMs)];
  return [plain("waits for "), ...nameOf(first)];
}

const HOW_WAITS_END: Readonly<Partial<Record<WaitingFor["kind"], string>>> = {
  awakeable: " It continues when a client or a handler completes it.",
  signal: " It continues when a client or a handler sends it.",
  promise: " It continues when a client or a handler completes it.",
  stream: " It continues when a message is committed, or the stream is closed.",
  call: " It continues when that has ended.",
};

function describeWaits(invocation: DescribedInvocation, nowMs: number): Parts {
  const { waiting_for: waits, waits_omitted: omitted = 0, needs } = invocation;
  const [first] = waits;
  if (first === undefined) return [strong("Waiting"), plain(".")];
  if (first.kind === "limit" && waits.length === 1) return describeLimitWait(first, nowMs);
  const others = waits.length - 1 + omitted;
  const end = others > 0 ? undefined : HOW_WAITS_END[first.kind];
  const together = needs === "one" ? "or" : "and";
  return [
    strong("Waiting"),
    plain(" for "),
    ...nameOf(first),
    ...(first.kind === "timer"
      ? [plain(" that ends in "), timeUntilPart(timeOf(first.until), nowMs)]
      : []),
    plain(others === 0 ? "" : ` ${together} ${formatCountWithNoun(others, "other")}`),
    ...(first.since === null || first.kind === "timer"
      ? []
      : [plain(", for "), timeSincePart(timeOf(first.since), nowMs)]),
    plain("."),
    hint(end ?? ""),
  ].filter(({ text }) => text !== "");
}

/** Returns the words for the thing that an invocation awaits, such as a timer or a call. */
function nameOf(wait: WaitingFor): Parts {
  switch (wait.kind) {
    case "timer":
      return wait.name === null ? [plain("a timer")] : [plain("timer "), quoted(wait.name)];
    case "awakeable":
      return [plain("awakeable "), quoted(wait.awakeable)];
    case "promise":
      return [plain("promise “"), quoted(wait.promise), plain("”")];
    case "signal":
      return [plain("signal “"), quoted(wait.signal), plain("”")];
    case "stream":
      return [
        plain("stream “"),
        { ...quoted(wait.stream), is: "stream", id: wait.stream },
        plain("”"),
      ];
    case "call": {
      const { id, service, handler } = wait.called;
      return [{ text: service === "" ? id : `${service} / ${handler}`, is: "invocation", id }];
    }
    case "run":
      return wait.name === null ? [plain("its own code")] : [plain("step "), quoted(wait.name)];
    case "limit":
      return nameOfLimit(wait);
    default:
      return [plain("its turn")];
  }
}

function describeRunning(invocation: DescribedInvocation, nowMs: number): Parts {
  const { started_at, created_at, step_count: steps, waiting_for: waits } = invocation;
  const [first] = waits;
  const at = first?.kind === "run" ? [plain(" “"), quoted(first.name ?? ""), plain("”")] : [];
  const began = timeSincePart(
    timeOf((at.length > 0 && first?.since) || (started_at ?? created_at)),
    nowMs,
  );
  return [
    strong("Running"),
    ...at,
    plain(" for "),
    began,
    plain(steps > 1 ? `, ${formatCountWithNoun(steps - 1, "step")} so far.` : "."),
  ];
}
