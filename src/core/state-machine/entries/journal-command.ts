import type { JournalCommand } from "#core/model/index";
import { storeReportedUsage } from "../flow-control/attempts.ts";
import { applyPermitCall } from "../flow-control/permits.ts";
import { applyBuiltInCall } from "../streams/callers.ts";
import type { Turn } from "../turn.ts";
import { applyCall, applyOneWayCall } from "./call.ts";
import type { CommandIssuer, JournalCommandOf } from "./issuer.ts";
import { applyAttach, applyGetOutput, applySendSignal } from "./other-invocation.ts";
import { applyCompletePromise, applyGetPromise, applyPeekPromise } from "./promise.ts";
import { applySleep } from "./sleep.ts";
import {
  applyClearAllState,
  applyClearState,
  applyGetLazyState,
  applyGetLazyStateKeys,
  applySetState,
} from "./state.ts";

/** The function that applies each kind of command, in addition to recording it. */
const APPLIERS: {
  readonly [Kind in JournalCommand["kind"]]:
    | ((turn: Turn, issuer: CommandIssuer, command: JournalCommandOf<Kind>) => void)
    | undefined;
} = {
  "record-only": undefined,
  output: storeReportedUsage,
  "get-lazy-state": applyGetLazyState,
  "get-lazy-state-keys": applyGetLazyStateKeys,
  "set-state": applySetState,
  "clear-state": applyClearState,
  "clear-all-state": applyClearAllState,
  "get-promise": applyGetPromise,
  "peek-promise": applyPeekPromise,
  "complete-promise": applyCompletePromise,
  sleep: applySleep,
  call: applyCall,
  "one-way-call": applyOneWayCall,
  "send-signal": applySendSignal,
  "attach-invocation": applyAttach,
  "get-invocation-output": applyGetOutput,
  permit: applyPermitCall,
  "built-in": applyBuiltInCall,
};

/** Carries out a journal command that has already been recorded. */
export function applyJournalCommand<Kind extends JournalCommand["kind"]>(
  turn: Turn,
  issuer: CommandIssuer,
  command: JournalCommandOf<Kind> & { readonly kind: Kind },
): void {
  APPLIERS[command.kind]?.(turn, issuer, command);
}
