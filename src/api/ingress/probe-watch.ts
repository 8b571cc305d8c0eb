/**
 * Health checks count as a load balancer's only if they are at least this far apart. Scripts that
 * wait for a node to start poll faster.
 */
const PAUSE_MS_MIN = 900;
/** Maximum interval between a load balancer's probes, which is rarely set above 30 seconds. */
const PAUSE_MS_MAX = 35_000;
const PAUSES_MIN = 2;

/** Detects whether a load balancer monitors this node, from the intervals between health checks. */
export class LoadBalancerDetector {
  #lastMs: number | undefined;
  #pauses = 0;

  /** Records a probe: a health check, or a connection that closed without sending anything. */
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
