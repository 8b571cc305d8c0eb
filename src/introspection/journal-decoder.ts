import type { JournalRow } from "#partition";
import type { CallTargets } from "./call-targets.ts";
import { calleeOf, journalEntryValues } from "./journal-entry-json.ts";
import type { Cell, Column, TableFacts } from "./table.ts";
import { DECODED_COLUMNS, type DecodedJournalRow } from "./tables/sys-journal.ts";

/**
 * Decodes journal entries. For their JSON it takes one invocation at a time: a call names its
 * callee only in a later notification, so rows are held back until their invocation is complete.
 */
export class JournalDecoder {
  readonly #columns: readonly Column<DecodedJournalRow>[];
  readonly #isDecoded: boolean;
  readonly #isWhole: boolean;
  readonly #facts: TableFacts;
  readonly #callTargets: () => CallTargets;
  #pending: JournalRow[] = [];

  /** @param columns of the journal table; of any other table, nothing is ever decoded */
  constructor(
    columns: readonly Column<never>[],
    facts: TableFacts,
    callTargets: () => CallTargets,
  ) {
    // Only rows of the journal are handed to `decode`, and only with the columns of its table.
    this.#columns = columns as unknown as readonly Column<DecodedJournalRow>[];
    this.#isDecoded = columns.some(({ name }) => DECODED_COLUMNS.has(name));
    this.#isWhole = columns.some(({ name }) => name === "entry_json");
    this.#facts = facts;
    this.#callTargets = callTargets;
  }

  /** Takes a page of rows; returns the values of complete invocations, by column. */
  decode(rows: readonly JournalRow[]): readonly Cell[][] | undefined {
    if (!this.#isDecoded) return this.#values(rows);
    const complete: DecodedJournalRow[] = [];
    for (const row of rows) {
      if (row.invocationId !== this.#pending[0]?.invocationId) this.#movePending(complete);
      this.#pending.push(row);
    }
    return this.#values(complete);
  }

  /** The values of what is left, by column. */
  finish(): readonly Cell[][] | undefined {
    const complete: DecodedJournalRow[] = [];
    this.#movePending(complete);
    return this.#values(complete);
  }

  #movePending(complete: DecodedJournalRow[]): void {
    const calleeIds = new Map<number, string>();
    for (const { type, body } of this.#pending) {
      const callee = calleeOf(type, body);
      if (callee !== undefined) calleeIds.set(callee.completionId, callee.invocationId);
    }
    const context = { calleeIds, callTargets: this.#callTargets(), isLite: !this.#isWhole };
    for (const { invocationId, index, type, body, appendedAtMs } of this.#pending) {
      const values = journalEntryValues(type, body, context);
      complete.push({ invocationId, index, type, body, appendedAtMs, values });
    }
    this.#pending = [];
  }

  #values(rows: readonly DecodedJournalRow[]): readonly Cell[][] | undefined {
    if (rows.length === 0) return undefined;
    return this.#columns.map(({ value }) => rows.map((row) => value(row, this.#facts)));
  }
}
