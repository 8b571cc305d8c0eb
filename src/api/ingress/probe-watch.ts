/** Pauses between the questions of a load balancer; scripts that wait for a node ask faster. */
const PAUSE_MS_MIN = 900;
/** The longest usual pause is half a minute. */
const PAUSE_MS_MAX = 35_000;
const PAUSES_MIN = 2;

/** Tells whether a load balancer watches this node, by how regularly it is asked for its health. */
export class ProbeWatch {
  #lastMs: number | undefined;
  #pauses = 0;

  /** Must be called for each question, and for each connection that came and said nothing. */
  note(nowMs: number): void {
    const pauseMs = this.#lastMs === undefined ? 0 : nowMs - this.#lastMs;
    if (pauseMs > PAUSE_MS_MAX) this.#pauses = 0;
    else if (pauseMs >= PAUSE_MS_MIN) this.#pauses += 1;
    this.#lastMs = nowMs;
  }

  isWatched(nowMs: number): boolean {
    if (this.#lastMs === undefined || nowMs - this.#lastMs > PAUSE_MS_MAX) return false;
    return this.#pauses >= PAUSES_MIN;
  }
}
