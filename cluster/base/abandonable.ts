/** Pending work that notifies its owner, once, when the last waiter stops waiting for it. */
export class Abandonable {
  #callback: (() => void) | undefined;
  #isAbandoned = false;

  /**
   * Sets the callback, replacing an earlier one. It runs once on abandonment, or immediately if
   * that has already happened.
   */
  onAbandoned(callback: () => void): void {
    this.#callback = callback;
    if (this.#isAbandoned) this.#run();
  }

  abandon(): void {
    this.#isAbandoned = true;
    this.#run();
  }

  #run(): void {
    const callback = this.#callback;
    this.#callback = undefined;
    callback?.();
  }
}
