/**
 * Moves invocations to the deployments that currently take their services' calls.
 *
 * All invocations get a replay check first, and those that fail it are never touched. The rest are
 * paused, which ends their running steps. They are checked again if their journals have grown, and
 * are then resumed on the target deployment.
 */
import { errorMessage } from "#base/error-message";
import type { InvocationMove, MoveOutcome } from "#core/api-types/releases";
import type { InvocationId } from "#core/model/index";
import { type DeploymentChoice, IDLE_PAUSE_MS_MAX } from "#runtime/partition/index";
import type { QueryRows, ReplayedCall } from "#runtime/replay-check/index";
import type { DiscoveredDeployment, StoredDeployment } from "#runtime/schema/index";
import type { AdminServices } from "./admin-services.ts";
import { runInvocationOperation } from "./bulk/verbs.ts";
import { discoverDeployment } from "./discovery.ts";
import {
  findPausedByFailure,
  type RollbackLeftover,
  rereadInvocations,
} from "./left-invocations.ts";
import { checkReplay } from "./replay-check.ts";
import type { RouteRequest } from "./route.ts";

/** The maximum time to wait for a step to end. It outlasts a handler that hangs outside steps. */
const PAUSE_MS_MAX = IDLE_PAUSE_MS_MAX + 1_000;
const POLL_MS = 100;

interface MoveOptions {
  readonly isDryRun: boolean;
  readonly resumesPaused: boolean;
}

type Client = Pick<RouteRequest<unknown, unknown>, "identity" | "signal" | "userAgent">;
type Result = Pick<InvocationMove, "outcome" | "reason">;

/** Carries out one request to move invocations back after a rollback. */
export class RollbackInvocationMover {
  readonly #services: AdminServices;
  readonly #client: Client;
  readonly #ask: QueryRows;
  readonly #schema: ReturnType<AdminServices["registry"]["view"]>;
  readonly #discovered = new Map<string, DiscoveredDeployment>();
  readonly #results = new Map<InvocationId, Result>();
  /** The length that each journal had when it passed the replay check. */
  readonly #checkedLengths = new Map<InvocationId, number>();
  /** The invocations that this request has paused, and must resume in any case. */
  readonly #paused = new Set<InvocationId>();

  constructor(services: AdminServices, client: Client, ask: QueryRows) {
    this.#services = services;
    this.#client = client;
    this.#ask = ask;
    this.#schema = services.registry.view();
  }

  /**
   * Checks and moves a page of invocations, and returns the outcome for each.
   *
   * @throws AdminError only before anything has changed
   */
  async run(
    page: readonly RollbackLeftover[],
    options: MoveOptions,
  ): Promise<readonly InvocationMove[]> {
    const passed = await this.#check(page);
    const pausedIds = passed.filter(isPaused).map(({ id }) => id);
    const failed = await findPausedByFailure(this.#ask, pausedIds);
    for (const each of passed) {
      if (isPaused(each) && !options.resumesPaused && !failed.has(each.id))
        this.#note(each, "kept-paused", "An operator has paused it");
      else if (options.isDryRun) this.#note(each, "movable");
    }
    await this.#moveAll(passed.filter(({ id }) => !this.#results.has(id)));
    return page.map((each) => ({
      id: each.id,
      target: each.target,
      status: each.status,
      to: this.#destinationOf(each)?.id ?? null,
      ...(this.#results.get(each.id) as Result),
    }));
  }

  #destinationOf({ service }: RollbackLeftover): StoredDeployment | undefined {
    return this.#schema.latestRevision(service)?.deployment;
  }

  #note({ id }: Pick<RollbackLeftover, "id">, outcome: MoveOutcome, reason?: string): void {
    this.#results.set(id, { outcome, reason });
  }

  /**
   * Returns the invocations that pass the replay check, and records the reason for each that does
   * not.
   */
  async #check(invocations: readonly RollbackLeftover[]): Promise<readonly RollbackLeftover[]> {
    const replayed = await this.#replay(invocations.filter((each) => each.journalLength > 1));
    return invocations.filter((each) => {
      const { id, service, handler } = each;
      const { handlers = [] } = this.#schema.latestRevision(service)?.service ?? {};
      const { journalLength = 1, problem } = replayed.get(id) ?? {};
      if (!handlers.some(({ name }) => name === handler))
        this.#note(each, "incompatible", `The old code has no handler ${service}/${handler}`);
      else if (problem !== undefined) this.#note(each, "incompatible", problem);
      else if (journalLength < each.journalLength)
        this.#note(each, "skipped", "It was not checked: its journal is too long, or time ran out");
      else this.#checkedLengths.set(id, journalLength);
      return !this.#results.has(id);
    });
  }

  async #replay(invocations: readonly RollbackLeftover[]) {
    const replayed = new Map<InvocationId, ReplayedCall>();
    for (const [to, calls] of Map.groupBy(invocations, (each) => this.#destinationOf(each))) {
      if (to === undefined) continue;
      const { uri, secretUri, httpVersion, lambda, googleAuth, additionalHeaders } = to;
      const connection = { uri, secretUri, httpVersion, lambda, googleAuth, additionalHeaders };
      const discovered =
        this.#discovered.get(to.id) ??
        (await discoverDeployment(this.#services, connection, this.#client));
      this.#discovered.set(to.id, discovered);
      const check = {
        ...connection,
        discovered,
        ids: calls.map(({ id }) => id),
        services: [...new Set(calls.map(({ service }) => service))],
        onReplayed: (call: ReplayedCall) => replayed.set(call.id, call),
      };
      await checkReplay(this.#services, check, this.#client);
    }
    return replayed;
  }

  /**
   * Pauses, moves and resumes the invocations. It never throws, and once started it finishes even
   * if the client disconnects.
   */
  async #moveAll(invocations: readonly RollbackLeftover[]): Promise<void> {
    if (this.#client.signal.aborted) return;
    const { clock, pause } = this.#services;
    const open = () => invocations.filter(({ id }) => !this.#results.has(id));
    let reason = `Its step did not end within ${PAUSE_MS_MAX / 1_000} s`;
    try {
      await Promise.all(invocations.map((each) => isPaused(each) || this.#pause(each)));
      const endMs = clock.monotonicMs() + PAUSE_MS_MAX;
      while (open().length > 0) {
        const isLastPoll = clock.monotonicMs() > endMs;
        await this.#moveStopped(open());
        if (isLastPoll || open().length === 0) break;
        await pause(POLL_MS);
      }
    } catch (error) {
      reason = errorMessage(error);
    }
    for (const each of open()) this.#note(each, "skipped", reason);
    await Promise.all([...this.#paused].map((id) => this.#resumeUnmoved(id)));
  }

  async #pause(invocation: RollbackLeftover): Promise<void> {
    const { id } = invocation;
    const outcome = await runInvocationOperation(
      { kind: "pause-invocation", invocationId: id },
      this.#services,
    );
    if (outcome.kind === "accepted") this.#paused.add(id);
    else if (outcome.kind !== "failed")
      this.#note(invocation, "skipped", "It was paused during the check");
    else {
      // If the partition did not respond, the pause may still have reached its log, so remember to
      // resume the invocation.
      if (!outcome.code.startsWith("INVOCATION_")) this.#paused.add(id);
      this.#note(invocation, "skipped", outcome.reason.batch);
    }
  }

  /** Moves the invocations that have reached the paused state. */
  async #moveStopped(invocations: readonly RollbackLeftover[]): Promise<void> {
    const ids = invocations.map(({ id }) => id);
    const present = await rereadInvocations(this.#ask, ids);
    for (const id of ids) if (!present.some((each) => each.id === id)) this.#note({ id }, "ended");
    const stopped = present.filter(isPaused);
    const grown = stopped.filter(
      (each) => each.journalLength !== this.#checkedLengths.get(each.id),
    );
    // Move the invocations with unchanged journals first, so that they do not stay paused while the
    // grown journals are checked again.
    await Promise.all(stopped.map((each) => grown.includes(each) || this.#move(each)));
    await Promise.all((await this.#check(grown)).map((each) => this.#move(each)));
  }

  async #move(invocation: RollbackLeftover): Promise<void> {
    const { id } = this.#destinationOf(invocation) as StoredDeployment;
    const to: DeploymentChoice = invocation.isPinned ? { kind: "id", id } : { kind: "latest" };
    const outcome = await this.#resume(invocation.id, to);
    if (outcome.kind === "failed") return this.#note(invocation, "skipped", outcome.reason.batch);
    this.#paused.delete(invocation.id);
    this.#note(invocation, "moved");
  }

  async #resumeUnmoved(id: InvocationId): Promise<void> {
    const outcome = await this.#resume(id, { kind: "keep" });
    if (outcome.kind !== "failed" || outcome.code.startsWith("INVOCATION_")) return;
    const reason = outcome.reason.batch;
    this.#note({ id }, "left-paused", reason);
    // Log it too, because the client may have disconnected.
    this.#services.logger.warn("An invocation that was to move back may still be paused", {
      invocationId: id,
      reason,
    });
  }

  #resume(invocationId: InvocationId, deployment: DeploymentChoice) {
    return runInvocationOperation(
      { kind: "resume-invocation", invocationId, deployment },
      this.#services,
    );
  }
}

function isPaused({ status }: RollbackLeftover): boolean {
  return status === "paused";
}
