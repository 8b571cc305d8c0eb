import type { CommandOf } from "../command.ts";
import { startWaiters } from "../flow-control/admission.ts";
import { reviewQueues } from "../flow-control/home/limit-home.ts";
import { restartTurns } from "../flow-control/home/turns.ts";
import { followRules } from "../objects/follow-rules.ts";
import type { Turn } from "../turn.ts";

/**
 * Takes a new rule book and starts the invocations that it lets run. Running invocations are not
 * stopped.
 */
export function applyUpdateRules(turn: Turn, command: CommandOf<"update-rules">): void {
  const before = turn.state.rules();
  turn.state.setRules(command.rules);
  followRules(turn);
  restartTurns(turn, before);
  reviewQueues(turn);
  startWaiters(turn);
}
