import type { Clock, ScheduledCall, Scheduler } from "#base/clock";
import type { ConditionFinding } from "#base/conditions";
import { errorMessage } from "#base/error-message";
import type { Logger } from "#base/logger";
import type { SchemaRegistry } from "#runtime/schema/index";
import { isReleaseRunning, type Release, releaseNameOf } from "#runtime/schema/release";
import {
  applyReleaseDecision,
  type ReleaseDecision,
  withRelease,
} from "#runtime/schema/release-changes";
import type { SchemaDocument } from "#runtime/schema/schema-document";
import type { ReleaseCohort } from "./tally.ts";
import { judgeRelease, type ReleaseVerdict } from "./verdict.ts";

const CHECK_INTERVAL_MS = 2_000;

/** The counts for a release, collected from all nodes, and the nodes that did not respond. */
export interface ReleaseCounts {
  readonly cohorts: readonly ReleaseCohort[];
  readonly silentNodes: readonly number[];
}

export interface ReleaseControllerOptions {
  readonly registry: Pick<SchemaRegistry, "view" | "changeReleases">;
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  readonly logger: Logger;
  /**
   * True on the one node that controls releases. If it is briefly true on two nodes, each decision
   * is still stored only once.
   */
  isController(): boolean;
  /**
   * Collects the counts from all nodes. The nodes that respond have caught up with this node's
   * registry.
   */
  count(release: Release): Promise<ReleaseCounts>;
  /** Whether the release came from a restore, and no operator has confirmed it since. */
  isInherited(release: Release): Promise<boolean>;
  /** Reports a change to the audit log and the event rules. It is idempotent. */
  announce(release: Release, changeIndex: number): Promise<void>;
}

/** Whether the controller has work for this release: it is running, or has unannounced changes. */
export function releaseNeedsController(release: Release): boolean {
  return isReleaseRunning(release) || release.announcedCount < release.history.length;
}

/**
 * Drives gradual releases: advances them step by step, rolls them back, and announces their
 * changes. Every node has an instance, but only the leader of the first partition acts. The
 * controller's inputs are the registry and the nodes' counts, so any node can take over.
 */
export class ReleaseController {
  readonly #options: ReleaseControllerOptions;
  /** The jobs in progress, named by job and release. A slow release does not delay the others. */
  readonly #busy = new Set<string>();
  /** The last error of each job, so that a repeated error is logged only once. */
  readonly #errors = new Map<string, string>();
  /** The problems that the last check found in running releases, by release name. */
  readonly #problems = new Map<string, ConditionFinding>();
  #nextCheck: ScheduledCall | undefined;
  #isClosed = false;

  constructor(options: ReleaseControllerOptions) {
    this.#options = options;
  }

  /** Starts periodic checks, which continue for as long as any release needs the controller. */
  wake(): void {
    if (this.#isClosed || this.#nextCheck !== undefined) return;
    this.#nextCheck = this.#options.scheduler.after(CHECK_INTERVAL_MS, () => {
      this.#nextCheck = undefined;
      const releases =
        this.#options.registry.view().document.releases?.filter(releaseNeedsController) ?? [];
      const isController = this.#options.isController();
      const controlled = isController ? releases.filter(isReleaseRunning).map(releaseNameOf) : [];
      for (const name of this.#problems.keys())
        if (!controlled.includes(name)) this.#problems.delete(name);
      if (releases.length === 0) return this.#errors.clear();
      this.wake();
      if (isController) for (const release of releases) void this.#runJobs(release);
    });
  }

  close(): void {
    this.#isClosed = true;
    this.#nextCheck?.cancel();
  }

  /** Evaluates a release with the current counts, without changing it. Works on any node. */
  async inspect(
    release: Release,
  ): Promise<Partial<ReleaseVerdict> & Pick<ReleaseCounts, "silentNodes">> {
    const { cohorts, silentNodes } = await this.#options.count(release);
    if (!isReleaseRunning(release)) return { silentNodes };
    const isInherited = await this.#options.isInherited(release);
    return {
      ...judgeRelease(release, cohorts, this.#options.clock.nowMs(), isInherited),
      silentNodes,
    };
  }

  /**
   * Returns the findings for the condition `RELEASE_FAILING`. Only the controlling node has any.
   */
  findings(): readonly ConditionFinding[] {
    return [...this.#problems.values()];
  }

  async #runJobs(release: Release): Promise<void> {
    const isDue = release.announcedCount < release.history.length;
    // The jobs run concurrently, so that a blocked announcement cannot delay a rollback.
    await Promise.all([
      isReleaseRunning(release) &&
        this.#runExclusive(release, "decide", () => this.#decide(release)),
      isDue && this.#runExclusive(release, "announce", () => this.#announce(release)),
    ]);
  }

  async #runExclusive(release: Release, job: string, work: () => Promise<void>): Promise<void> {
    const name = `${job} ${releaseNameOf(release)}`;
    if (this.#busy.has(name)) return;
    this.#busy.add(name);
    try {
      await work();
      this.#errors.delete(name);
    } catch (cause) {
      const [error, deploymentId] = [errorMessage(cause), release.deploymentId];
      if (this.#isClosed || this.#errors.get(name) === error) return;
      this.#errors.set(name, error);
      this.#options.logger.warn(`Cannot ${job} the next change of a release yet`, {
        deploymentId,
        error,
      });
    } finally {
      this.#busy.delete(name);
    }
  }

  async #decide(judged: Release): Promise<void> {
    const { decision, problem } = await this.inspect(judged);
    const name = releaseNameOf(judged);
    if (problem === undefined) this.#problems.delete(name);
    else this.#problems.set(name, { deployment: judged.deploymentId, detail: problem });
    if (decision === undefined || this.#isClosed) return;
    await this.#change(judged, (document, release, nowMs) =>
      holdsFor(decision, judged, release)
        ? applyReleaseDecision(document, release, decision, nowMs)
        : document,
    );
  }

  async #announce(announced: Release): Promise<void> {
    const { deploymentId, history, announcedCount: index } = announced;
    await this.#options.announce(announced, index);
    await this.#change(announced, (document, release) =>
      release.announcedCount === index
        ? withRelease(document, { ...release, announcedCount: index + 1 })
        : document,
    );
    const { state, percent, by, reason } = history[index] ?? history[0];
    const level = state === "rolled-back" ? "warn" : "info";
    this.#options.logger[level]("A release has changed", {
      deploymentId,
      state,
      percent,
      by,
      reason,
    });
  }

  /** Applies `change` to the latest stored version of a release, if the release still exists. */
  async #change(
    known: Release,
    change: (document: SchemaDocument, release: Release, nowMs: number) => SchemaDocument,
  ): Promise<void> {
    await this.#options.registry.changeReleases((document, nowMs) => {
      const release = document.releases?.find(
        (each) => releaseNameOf(each) === releaseNameOf(known),
      );
      return release === undefined ? document : change(document, release, nowMs);
    });
  }
}

/**
 * Whether a decision still applies to a release that may have changed since it was evaluated. An
 * operator's change takes precedence, except that a new share does not cancel a rollback: the code
 * is bad at any share.
 */
function holdsFor(decision: ReleaseDecision, judged: Release, release: Release): boolean {
  if (!isReleaseRunning(release)) return false;
  const isSamePolicy = JSON.stringify(release.policy) === JSON.stringify(judged.policy);
  const isSameShare = release.history.length === judged.history.length;
  return isSamePolicy && (isSameShare || decision.to === "rolled-back");
}
