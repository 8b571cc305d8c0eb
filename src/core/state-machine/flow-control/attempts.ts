/** What the events of an attempt mean for the limits of its invocation. */
import {
  type FailureNote,
  failureOf,
  type InvocationId,
  type InvokedStatus,
  NOTIFICATION_TYPES,
  PRIORITIES,
} from "#core/model/index";
import type { Issuer, JournalCommandOf } from "../entries/issuer.ts";
import type { Turn } from "../turn.ts";
import { releaseDirectSlots } from "./admission.ts";
import { askForPermit, changeClaims, claim, claimsOf, letGo, withClaims } from "./claims.ts";
import { ruledLevels } from "./levels.ts";
import { returnOnFailure, returnPermit } from "./returns.ts";

/** An invoked invocation, whose status the caller stores. */
interface Running {
  readonly id: InvocationId;
  status: InvokedStatus;
}

/** Permits that one invocation may hold or wait for at a time. */
export const PERMITS_MAX = 1_000;

/** An invocation that began without limits meets one now. */
function ensureClaims(turn: Turn, running: Running): void {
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
  ensureClaims(turn, running);
  const { id } = running;
  const { metadata, token } = running.status;
  changeClaims(turn, id, { askNumber });
  const { awaited, tickets, holdsSlots } = claimsOf(turn.state, id);
  // An earlier leader has asked.
  if (awaited !== undefined) return;
  // It keeps its slots only if it needs no units: it could wait for those until tomorrow.
  const needsUnits = tickets.some(({ ticket }) =>
    ruledLevels(turn.state.rules(), ticket.path).some(({ isMetered }) => isMetered),
  );
  applyFailure(turn, running, { freesSlots: needsUnits || holdsSlots, neverStarted: false });
  if (!claim(turn, { id, metadata }, false)) return;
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

/** Applies a call of the built-in service for permits. */
export function applyPermit(turn: Turn, issuer: Issuer, command: JournalCommandOf<"permit">): void {
  const { calleeId: invocationId, invocationIdCompletionId, completionId, request } = command;
  const { id, draft } = issuer;
  const announced = { kind: "invocation-id", invocationId } as const;
  draft.appendCompletion(NOTIFICATION_TYPES.callInvocationId, invocationIdCompletionId, announced);
  const fail = (code: number, message: string): void => {
    const result = { kind: "failure", failure: failureOf(code, message) } as const;
    if (completionId !== undefined)
      draft.appendCompletion(NOTIFICATION_TYPES.call, completionId, result);
  };
  const hasClaims = issuer.status.metadata.hasClaims === true;
  const permits = hasClaims ? claimsOf(turn.state, id).permits : [];
  if (request.kind === "invalid") {
    fail(400, request.problem);
  } else if (request.kind === "release") {
    const permit = permits.find((each) => each.name === request.permit && !each.completionId);
    if (permit === undefined) {
      fail(404, "This invocation holds no such permit: it may have been released before");
      return;
    }
    returnPermit(turn, id, { ...permit, used: request.used });
    changeClaims(turn, id, { permits: permits.filter((each) => each !== permit) });
    if (completionId !== undefined)
      draft.appendCompletion(NOTIFICATION_TYPES.call, completionId, NULL);
  } else if (permits.length >= PERMITS_MAX) {
    fail(429, `An invocation can have ${PERMITS_MAX} permits at a time: release some first`);
  } else if (completionId !== undefined) {
    // A handler that only sends could never use or release the permit.
    ensureClaims(turn, issuer);
    const { limit: path, cost } = request;
    const priority = request.priority ?? issuer.status.metadata.flow?.priority ?? PRIORITIES.usual;
    const permit = { name: `${id}.${completionId}`, path, cost, priority, completionId };
    changeClaims(turn, id, { permits: [...permits, permit] });
    askForPermit(turn, id, permit);
  }
}

/** `null` as JSON. */
const NULL = { kind: "success", value: Uint8Array.of(0x6e, 0x75, 0x6c, 0x6c) } as const;
