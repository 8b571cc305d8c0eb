import { createHash } from "node:crypto";
import type { AuditPosition, AuditRow } from "#core/api-types/audit";

/** A position in the audit log that an earlier verification saw. */
export interface KnownAuditPosition extends AuditPosition {
  /**
   * The time of the last restore entry that the earlier verification saw. Only a later restore can
   * explain why the log no longer has this position.
   */
  readonly restoredAtMs?: number | undefined;
}

/** An entry that differs from what the cluster wrote. */
export interface AuditChainViolation {
  /** The 1-based position of the entry in the input. */
  readonly line: number;
  readonly problem: string;
}

const LINE = /^(\{"number":(\d+),"previous":"([0-9a-f]{64})",.*),"hash":"([0-9a-f]{64})"\}$/su;
/**
 * Marks the entry of a restore. Text from a client cannot contain this string, since its quotes are
 * escaped.
 */
const RESTORE = ',"operation":"restore_cluster",';

/**
 * Verifies the hash chain of the audit log. It takes each entry as its stored text. An entry's hash
 * covers the rest of its text, which includes the hash of the previous entry.
 */
export class AuditChainVerifier {
  #first: AuditPosition | undefined;
  #last: AuditPosition | undefined;
  #count = 0;
  readonly #known: KnownAuditPosition | undefined;
  #fault: AuditChainViolation | undefined;
  /**
   * Set if the audit log's entry at the position that an earlier verification saw (`#known`) has
   * changed.
   */
  #replaced: AuditChainViolation | undefined;
  #undoneBy: AuditRow | undefined;
  #restoredAtMs: number | undefined;
  /** The earliest time among the entries from the known position on. */
  #earliestMs: number | undefined;

  /** @param known a position that the log had earlier, and must still have */
  constructor(known?: KnownAuditPosition) {
    this.#known = known;
  }

  /**
   * The number and hash of the entry that precedes the verified range, taken from the first
   * verified entry's `number` and `previous`.
   */
  get start(): AuditPosition | undefined {
    return this.#first;
  }

  get last(): AuditPosition | undefined {
    return this.#last;
  }

  get count(): number {
    return this.#count;
  }

  /** The first fault. The entries after it prove nothing. */
  get fault(): AuditChainViolation | undefined {
    return (this.#undoneBy === undefined ? this.#replaced : undefined) ?? this.#fault;
  }

  /** The time of the last restore entry. */
  get restoredAtMs(): number | undefined {
    return this.#restoredAtMs;
  }

  /**
   * The entry of a cluster restore that explains why the log has lost the position that an earlier
   * verification saw. It is no proof: anyone who can rewrite the log can add such an entry.
   */
  get undoneBy(): AuditRow | undefined {
    const isMissing = (this.#known?.number ?? 0) > (this.#last?.number ?? 0);
    return isMissing || this.#replaced !== undefined ? this.#undoneBy : undefined;
  }

  add(text: string): void {
    this.#count++;
    if (this.#fault !== undefined) return;
    const problem = this.#check(text);
    if (problem === undefined) this.#noteRestore(text);
    else this.#fault = { line: this.#count, problem };
  }

  #noteRestore(text: string): void {
    const known = this.#known;
    const isFromKnown = known !== undefined && (this.#last?.number ?? 0) >= known.number;
    const isRestore = text.includes(RESTORE);
    if (!isRestore && !(isFromKnown && this.#replaced !== undefined)) return;
    const row = parse(text);
    const timeMs = Date.parse(row?.time ?? "");
    if (row === undefined || Number.isNaN(timeMs)) return;
    if (isRestore) {
      this.#restoredAtMs = timeMs;
      const isNew = timeMs > (known?.restoredAtMs ?? -1);
      if (isNew && this.#isKnownAfter(row)) this.#undoneBy ??= row;
    } else if (row.result !== "unknown") {
      // Take the time only from entries of finished requests. An entry with the result `unknown`
      // carries its start time, which may be from before the restore.
      this.#earliestMs = Math.min(this.#earliestMs ?? timeMs, timeMs);
    }
  }

  /** Whether the known position is later than the moment that a restore went back to. */
  #isKnownAfter({ number, restored_moment: moment = "" }: AuditRow): boolean {
    if (this.#known === undefined) return false;
    // Entry numbers are not enough, so compare times too: after a restore by an earlier version,
    // the restore entry is written only at the upgrade, behind newer entries.
    return this.#known.number >= number || (this.#earliestMs ?? 0) > Date.parse(moment);
  }

  /** Returns the problem with an entry, or undefined if it correctly follows the previous entry. */
  #check(text: string): string | undefined {
    const [, signed, digits, previous = "", hash = ""] = LINE.exec(text) ?? [];
    if (signed === undefined) return "it is no entry of an audit log, or was changed";
    const number = Number(digits);
    if (createHash("sha256").update(`${signed}}`).digest("hex") !== hash) {
      return `entry ${number} was changed: its hash does not fit its text`;
    }
    const last = this.#last;
    const known = this.#known;
    this.#first ??= { number: number - 1, hash: previous };
    this.#last = { number, hash };
    const found = number - 1 === known?.number ? previous : number === known?.number && hash;
    if (found !== false && found !== known?.hash) {
      this.#replaced ??= { line: this.#count, problem: `entry ${known?.number} was replaced` };
    }
    if (last === undefined) return undefined;
    if (number > last.number + 1) {
      const missing = number - last.number - 1;
      return missing === 1
        ? `entry ${number - 1} is missing`
        : `entries ${last.number + 1} to ${number - 1} are missing`;
    }
    if (number <= last.number) return `entry ${number} follows entry ${last.number}`;
    if (previous === last.hash) return undefined;
    return `entry ${last.number} was replaced: entry ${number} followed another one`;
  }
}

function parse(text: string): AuditRow | undefined {
  try {
    return JSON.parse(text) as AuditRow;
  } catch {
    return undefined;
  }
}
