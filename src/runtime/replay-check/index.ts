/** Replays recorded calls against new code, without effects. */
export { describeProblem } from "./describe-problem.ts";
export type { RecordedCall } from "./recorded-call.ts";
export { type AskRows, type CallChoice, findCalls, readJournal } from "./recorded-calls.ts";
export {
  type ReplayedCall,
  type ReplayRequest,
  ReplayUnanswered,
  replayCalls,
} from "./replay-calls.ts";
export { type Exchange, ReplayTarget } from "./replay-target.ts";
export { type Verdict, verdictOf } from "./verdict.ts";
