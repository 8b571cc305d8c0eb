/** Replays recorded calls against new code. No step runs, but the code outside steps does. */
export { describeReplayProblem } from "./describe-problem.ts";
export type { RecordedCall } from "./recorded-call.ts";
export {
  findCallsToReplay,
  type QueryRows,
  type ReplayCallSelection,
  readJournal,
} from "./recorded-calls.ts";
export {
  type ReplayedCall,
  type ReplayRequest,
  ReplayResponseError,
  replayCalls,
} from "./replay-calls.ts";
export { DeploymentStatusError, type PostToDeployment, ReplayTarget } from "./replay-target.ts";
export { type ReplayVerdict, toReplayDifference } from "./verdict.ts";
