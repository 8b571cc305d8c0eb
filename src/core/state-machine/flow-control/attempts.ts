/** What the events of an attempt mean for the limits of its invocation. */
import type { FailureNote, InvocationId, InvokedStatus } from "#core/model/index";
import type { Issuer, JournalCommandOf } from "../entries/issuer.ts";
import type { Turn } from "../turn.ts";
import { releaseDirectSlots } from "./admission.ts";
import { changeClaims, claimsOf, withClaims } from "./claims.ts";
import { claim, letGo } from "./collect.ts";
import { ruledLevels } from "./levels.ts";
import { returnOnFailure } from "./returns.ts";
import { hasWaitRule } from "./wait-rule.ts";

/** An invoked invocation, whose status the caller stores. */
interface Running {
  readonly id: InvocationId;
  status: InvokedStatus;
}

/** An invocation that began without limits meets one now. */
export function ensureClaims(turn: Turn, running: Running): void {
  const { id, status } = running;
  const holdsSlots = status.metadata.target.scope !== undefined;
  const metadata = withClaims(turn, { id, metadata: status.metadata }, { holdsSlots });
  running.status = { ...status, metadata };
}

export function applyFailure(turn: Turn, running: Running, note: FailureNote): void {
  ensureClaims(turn, running);
  if (note.freesSlots) releaseDirectSlots(turn, running.id, running.status.metadata);
  returnOnFailure(turn, running.id, note);
}

/** The invoker wants to retry, after a failure or a change of leaders, and waits for an answer. */
export function applyAskLimits(turn: Turn, running: Running, askNumber: number): void {
  const hadClaims = running.status.metadata.hasClaims === true;
  ensureClaims(turn, running);
  const { id } = running;
  const { metadata, token } = running.status;
  changeClaims(turn, id, { askNumber });
  const { awaited, tickets, holdsSlots, owesStart } = claimsOf(turn.state, id);
  // An earlier leader has asked.
  if (awaited !== undefined) return;
  // No record has a failure of the last attempt, so it has ended with its leader.
  if (hadClaims && !owesStart && hasWaitRule(turn.state)) {
    changeClaims(turn, id, { isInterrupted: true });
  }
  // It keeps its slots only if it needs no units: it could wait for those until tomorrow.
  const needsUnits = tickets.some(({ ticket }) =>
    ruledLevels(turn.state.rules(), ticket.path).some(({ isMetered }) => isMetered),
  );
  applyFailure(turn, running, { freesSlots: needsUnits || holdsSlots, neverStarted: false });
  if (!claim(turn, { id, metadata, isFirst: false })) return;
  const grant = letGo(turn, { id, metadata });
  turn.effects.push({ kind: "limits-granted", invocationId: id, token, grant });
}

/** Notes what a result says about its use, for the end of the invocation. */
export function applyOutput(
  turn: Turn,
  issuer: Issuer,
  { used }: JournalCommandOf<"output">,
): void {
  if (used !== undefined && issuer.status.metadata.hasClaims === true) {
    changeClaims(turn, issuer.id, { used });
  }
}
