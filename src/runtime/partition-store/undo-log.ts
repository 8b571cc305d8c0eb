interface Step {
  readonly undo: () => void;
  readonly earlier: Step | undefined;
}

/** How to take back what the current record has changed. */
export class UndoLog {
  #newest: Step | undefined;

  /** True between records. */
  get isEmpty(): boolean {
    return this.#newest === undefined;
  }

  push(undo: () => void): void {
    this.#newest = { undo, earlier: this.#newest };
  }

  /** The record is applied: its changes stay. */
  clear(): void {
    this.#newest = undefined;
  }

  /** Takes back all changes since the last `clear`, newest first. */
  rollBack(): void {
    for (let step = this.#newest; step !== undefined; step = step.earlier) step.undo();
    this.clear();
  }
}
