import type { Clock } from "#base/clock";
import type { DeploymentId } from "#core/model/index";

/** Probes come every second or two. After a longer gap, the node has not seen the whole outage. */
const GAP_MS = 15_000;
/** Open connections may keep responding while new ones fail, and each response would release. */
const RELEASE_INTERVAL_MS = 1_000;
const NEVER = Number.NEGATIVE_INFINITY;

/** What this process has seen of a deployment. The durations end now. */
export interface DeploymentState {
  /** It is undefined while the deployment is up. */
  readonly downForMs: number | undefined;
  /** The time since a call got a response, or an outage ended. */
  readonly sinceResponseMs: number;
  /** The same, but any probe counts, although a proxy may have answered it by itself. */
  readonly sinceContactMs: number;
}

/** The times are monotonic. */
interface Observed {
  downSinceMs: number | undefined;
  failedAtMs: number;
  responseAtMs: number;
  contactAtMs: number;
  releasedAtMs: number;
}

/**
 * Keeps one state for each deployment: up, or down since a time. A failure to connect or a failed
 * probe begins an outage, and any response ends it. Nothing is stored, so a process knows only the
 * outages that it has seen itself.
 */
export class Outages {
  readonly #clock: Clock;
  readonly #onUp: (id: DeploymentId) => boolean;
  readonly #deployments = new Map<DeploymentId, Observed>();

  /** @param onUp releases the calls that wait for the deployment, and returns false if none do */
  constructor(clock: Clock, onUp: (id: DeploymentId) => boolean) {
    this.#clock = clock;
    this.#onUp = onUp;
  }

  noteDown(id: DeploymentId): void {
    const nowMs = this.#clock.monotonicMs();
    const observed = this.#of(id);
    observed.downSinceMs = nowMs - (this.stateOf(id).downForMs ?? 0);
    observed.failedAtMs = nowMs;
  }

  /** Notes the response to a request that began at this monotonic time. */
  noteUp(id: DeploymentId, sentAtMs: number, by: "call" | "probe"): void {
    const observed = this.#of(id);
    // A stopping deployment still responds to the requests from before the failure.
    if (sentAtMs < observed.failedAtMs) return;
    if (by === "call" || observed.downSinceMs !== undefined)
      observed.responseAtMs = Math.max(observed.responseAtMs, sentAtMs);
    observed.contactAtMs = Math.max(observed.contactAtMs, sentAtMs);
    observed.downSinceMs = undefined;
    if (sentAtMs - observed.releasedAtMs >= RELEASE_INTERVAL_MS && this.#onUp(id))
      observed.releasedAtMs = this.#clock.monotonicMs();
  }

  stateOf(id: DeploymentId | undefined): DeploymentState {
    const nowMs = this.#clock.monotonicMs();
    const observed = id === undefined ? unobserved() : this.#of(id);
    const sinceMs = nowMs - observed.failedAtMs < GAP_MS ? observed.downSinceMs : undefined;
    return {
      downForMs: sinceMs === undefined ? undefined : nowMs - sinceMs,
      sinceResponseMs: nowMs - observed.responseAtMs,
      sinceContactMs: nowMs - observed.contactAtMs,
    };
  }

  retain(isRegistered: (id: DeploymentId) => boolean): void {
    for (const id of this.#deployments.keys()) if (!isRegistered(id)) this.#deployments.delete(id);
  }

  #of(id: DeploymentId): Observed {
    let observed = this.#deployments.get(id);
    if (observed === undefined) {
      observed = unobserved();
      this.#deployments.set(id, observed);
    }
    return observed;
  }
}

function unobserved(): Observed {
  return {
    downSinceMs: undefined,
    failedAtMs: NEVER,
    responseAtMs: NEVER,
    contactAtMs: NEVER,
    releasedAtMs: NEVER,
  };
}
