interface Step {
  readonly undo: () => void;
  readonly earlier: Step | undefined;
}

/** The steps that roll back the current record's changes. */
export class UndoLog {
  #newest: Step | undefined;

  /** True if there is nothing to undo, as always between two log records. */
  get isEmpty(): boolean {
    return this.#newest === undefined;
  }

  push(undo: () => void): void {
    this.#newest = { undo, earlier: this.#newest };
  }

  /** Keeps the changes, once the record is applied. */
  clear(): void {
    this.#newest = undefined;
  }

  /** Undoes all changes since the last `clear`, newest first. */
  rollBack(): void {
    for (let step = this.#newest; step !== undefined; step = step.earlier) step.undo();
    this.clear();
  }
}
