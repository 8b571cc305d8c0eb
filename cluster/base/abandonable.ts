/**
 * Pending work that can be abandoned: when the last caller stops waiting for it, a callback
 * notifies the work's owner once.
 */
export class Abandonable {
  #callback: (() => void) | undefined;
  #isAbandoned = false;

  /**
   * Sets the callback that runs once when the work is abandoned, or immediately if it already is.
   * Replaces an earlier callback.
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
