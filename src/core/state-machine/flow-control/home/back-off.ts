/** Backing off together: a rejection closes a level, and successes open it step by step. */
import type { TicketOutcome } from "../tickets.ts";

export interface BackOff {
  /** When the first rejection came since the last success. */
  readonly sinceMs: number;
  readonly closedAtMs: number;
  readonly closedUntilMs: number;
  /** The delay after the next rejection that names none. */
  readonly delayMs: number;
  /** How many calls may be under way; each success doubles it. */
  readonly width: number;
  /** How many more may go now. */
  readonly allowance: number;
  readonly lastGrantMs: number;
}

const FIRST_DELAY_MS = 1_000;
const DELAY_MS_MAX = 60_000;
/** From this width on, the level is open again. */
const WIDTH_MAX = 1_024;
/** Calls that run for long must not keep the level closed: one more goes after this time. */
const PATIENCE_MS = 10_000;
/** A level forgets a rejection this long after it has opened again. */
const REMEMBERED_MS = 600_000;

export function isOver({ closedUntilMs }: BackOff, nowMs: number): boolean {
  return nowMs >= closedUntilMs + REMEMBERED_MS;
}

/** When the next call may go. */
export function opensAtMs({ closedUntilMs, allowance, lastGrantMs }: BackOff): number {
  return allowance > 0 ? closedUntilMs : Math.max(closedUntilMs, lastGrantMs + PATIENCE_MS);
}

export function afterGrant(backOff: BackOff, nowMs: number): BackOff {
  return { ...backOff, allowance: Math.max(0, backOff.allowance - 1), lastGrantMs: nowMs };
}

/** Closes the level, unless it has been closed since the rejected call was granted. */
export function afterRejection(
  backOff: BackOff | undefined,
  rejected: { readonly grantedMs: number; readonly delayMs: number | undefined },
  nowMs: number,
): BackOff {
  if (backOff !== undefined && rejected.grantedMs <= backOff.closedAtMs) return backOff;
  const delayMs = backOff?.delayMs ?? FIRST_DELAY_MS;
  return {
    sinceMs: backOff?.width === 1 ? backOff.sinceMs : nowMs,
    closedAtMs: nowMs,
    closedUntilMs: nowMs + Math.max(1, rejected.delayMs ?? delayMs),
    delayMs: Math.min(2 * delayMs, DELAY_MS_MAX),
    width: 1,
    allowance: 1,
    lastGrantMs: nowMs,
  };
}

/** A call that went while the level was backing off has ended without closing it again. */
export function afterProbe(
  backOff: BackOff,
  { grantedMs, kind }: { readonly grantedMs: number; readonly kind: TicketOutcome["kind"] },
): BackOff | undefined {
  if (grantedMs <= backOff.closedAtMs) return backOff;
  const { width, allowance } = backOff;
  if (kind !== "passed") return { ...backOff, allowance: Math.min(width, allowance + 1) };
  if (2 * width >= WIDTH_MAX) return undefined;
  const wider = { width: 2 * width, allowance: Math.min(2 * width, allowance + width + 1) };
  return { ...backOff, ...wider, delayMs: FIRST_DELAY_MS };
}
