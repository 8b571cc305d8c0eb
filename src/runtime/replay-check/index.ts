/** Replays recorded calls against new code, without effects. */
export { describeProblem } from "./describe-problem.ts";
export type { RecordedCall } from "./recorded-call.ts";
export { type CallSelection, findCalls, type QueryRows, readJournal } from "./recorded-calls.ts";
export {
  type ReplayedCall,
  type ReplayRequest,
  ReplayUnanswered,
  replayCalls,
} from "./replay-calls.ts";
export { type PostToDeployment, ReplayTarget } from "./replay-target.ts";
export { type ReplayVerdict, verdictOf } from "./verdict.ts";
