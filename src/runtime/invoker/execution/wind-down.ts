import { sleep } from "#async/sleep";
import { NODE_STOPPED } from "#core/journal/index";
import { type InvocationId, shortenText } from "#core/model/index";
import type { ActiveInvocation } from "../active-invocation.ts";
import type { InvokerOptions } from "../invoker-options.ts";

const POLL_INTERVAL_MS = 10;
/** Thousands of attempts are polled less often. */
const POLLED_PER_MS = 50;
/** Until then, short steps beside a long one go on. Afterwards, a pool of steps runs dry. */
export const WITHHOLD_AFTER_MS = 5_000;
const LOG_INTERVAL_MS = 10_000;
/** The log names this many of the invocations that a node waits for, and as many steps of each. */
const NAMED_MAX = 10;
const NAME_LENGTH_MAX = 100;
/** Such an attempt makes its handler slow, until a fast one ends `REMEMBERED_MS` later. */
const SLOW_MS = 1_000;
const REMEMBERED_MS = 600_000;

/** Resolves when the steps of other nodes need no more short calls of this one, or at `endMs`. */
export type AwaitPeers = (endMs: number) => Promise<void>;

export type BusyInvocation = Pick<
  ActiveInvocation,
  "invocationId" | "partitionId" | "target" | "lastStartAtMs"
>;

export interface WindDownOptions extends Pick<InvokerOptions, "clock" | "scheduler" | "logger"> {
  /** The time that a handler outside any step gets to suspend. */
  readonly graceMs: number;
  invocations(): readonly ActiveInvocation[];
  cutOff(id: InvocationId): void;
  /** Takes an invocation that waits for a slot out of that queue. */
  withdraw(active: ActiveInvocation): void;
}

/**
 * Lets the running steps of a stopping node finish. A node that has no successor keeps leading
 * meanwhile, and starts only the handlers that are likely to end in time. The others stay stored.
 */
export class WindDown {
  readonly #options: WindDownOptions;
  /** Each handler is fast, or has the time of its last slow attempt. The registry bounds them. */
  readonly #speeds = new Map<string, number | "fast">();
  /** A handler that has not run yet may start until this time, which leaves it half of the stop. */
  #unknownUntilMs = 0;
  #holds: "none" | "slow" | "all" = "none";

  constructor(options: WindDownOptions) {
    this.#options = options;
  }

  /** Returns the invocations whose handlers would lose work if the node ended now. */
  busy(): readonly BusyInvocation[] {
    return this.#options.invocations().filter(losesWork);
  }

  /**
   * Ends all attempts after `run`, so that no idle handler starts a step while the node closes. If
   * a step has outlasted `run`, this records why it will start again.
   */
  cutOffSteps(): void {
    for (const active of this.#options.invocations()) {
      if (active.stream?.isInStep) active.report([{ kind: "fail-attempt", cause: NODE_STOPPED }]);
      if (active.holdsSlot) this.#options.cutOff(active.invocationId);
    }
  }

  /** Notes how long an attempt has taken so far. Only one that has succeeded proves speed. */
  noteDuration({ target, startedAtMs }: ActiveInvocation, hasSucceeded = false): void {
    const [name, nowMs] = [nameOf(target), this.#options.clock.monotonicMs()];
    const known = this.#speeds.get(name) ?? -REMEMBERED_MS;
    if (nowMs - startedAtMs > SLOW_MS) this.#speeds.set(name, nowMs);
    else if (hasSucceeded && known !== "fast" && nowMs - known >= REMEMBERED_MS)
      this.#speeds.set(name, "fast");
  }

  /** Returns true if the invocation must not start, since the node is stopping. */
  holds({ target }: ActiveInvocation): boolean {
    if (this.#holds !== "slow") return this.#holds === "all";
    const known = this.#speeds.get(nameOf(target));
    if (known !== undefined) return known !== "fast";
    return this.#options.clock.monotonicMs() > this.#unknownUntilMs;
  }

  /** Resolves when no step runs any more, or after `timeoutMs`. */
  async run(timeoutMs: number, awaitPeers?: AwaitPeers): Promise<void> {
    const endMs = this.#options.clock.monotonicMs() + timeoutMs;
    this.#unknownUntilMs = endMs - timeoutMs / 2;
    for (const active of this.#options.invocations()) if (active.stream) this.noteDuration(active);
    this.#hold("slow");
    let isInTime = await this.#awaitRunning(endMs, losesWork);
    await awaitPeers?.(endMs - 2 * SLOW_MS);
    this.#hold("all");
    // An idle handler may wake and start a step, so it suspends too. Further rounds are for the
    // handlers that have started a step after their grace period.
    const isInStep = ({ stream }: ActiveInvocation) => stream?.isInStep === true;
    do isInTime &&= await this.#awaitRunning(endMs, ({ holdsSlot }) => holdsSlot);
    while (isInTime && this.#options.invocations().some(isInStep));
  }

  #hold(holds: "slow" | "all"): void {
    this.#holds = holds;
    for (const active of this.#options.invocations()) {
      if (active.phase === "ready" && this.holds(active)) this.#options.withdraw(active);
    }
  }

  /** Resolves with false if steps still run at `endMs`. */
  async #awaitRunning(endMs: number, counts: (active: ActiveInvocation) => boolean) {
    const { clock, scheduler, logger, graceMs } = this.#options;
    const startMs = clock.monotonicMs();
    let busy = this.#options.invocations().filter(counts);
    const streams = new Map(busy.map((active) => [active, active.stream]));
    for (let [waitedMs, logAtMs] = [0, SLOW_MS]; ; waitedMs = clock.monotonicMs() - startMs) {
      const withholds = waitedMs >= WITHHOLD_AFTER_MS;
      for (const { stream } of busy) stream?.askToSuspend({ withholds });
      busy = busy.filter((active) => {
        const { stream } = active;
        if (stream === undefined) return active.phase === "starting" && waitedMs < graceMs;
        if (stream !== (streams.get(active) ?? stream)) return false;
        return stream.isInStep || waitedMs < graceMs || stream.silentMs < SLOW_MS;
      });
      const leftMs = endMs - clock.monotonicMs();
      if (busy.length === 0) return true;
      if (leftMs <= 0) {
        logger.warn("Stopping although steps still run; they will run again", describe(busy));
        return false;
      }
      if (waitedMs >= logAtMs) {
        logAtMs += LOG_INTERVAL_MS;
        logger.info("Waiting for running steps", { ...describe(busy), leftMs: Math.round(leftMs) });
      }
      await sleep(scheduler, Math.max(POLL_INTERVAL_MS, busy.length / POLLED_PER_MS));
    }
  }
}

/**
 * An idle handler loses no work, so it counts only if a rate limit or budget counts its attempts.
 * The next leader would charge an interrupted attempt as a retry, whereas a resumption is free.
 * It also counts with an announced step, which the next leader would take for a lost one.
 */
function losesWork({ stream, limits }: ActiveInvocation): boolean {
  if (stream === undefined) return false;
  return (
    !stream.isAwaiting || stream.isInStep || !!limits?.isMetered || stream.stepNames.length > 0
  );
}

function nameOf({ service, handler }: ActiveInvocation["target"]): string {
  return `${service}/${handler}`;
}

function describe(busy: readonly ActiveInvocation[]) {
  const named = busy.slice(0, NAMED_MAX).map(({ invocationId, target, stream }) => {
    const names = stream?.stepNames.slice(0, NAMED_MAX) ?? [];
    const steps = names.map((name) => JSON.stringify(shortenText(name, NAME_LENGTH_MAX)));
    return [invocationId, nameOf(target), ...steps].join(" ");
  });
  return { invocationCount: busy.length, invocations: named };
}
