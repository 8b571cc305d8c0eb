import type { Clock, ScheduledCall, Scheduler } from "#base/clock";
import type { ConditionFinding } from "#base/conditions";
import { errorMessage } from "#base/error-message";
import type { Logger } from "#base/logger";
import type { SchemaRegistry } from "#runtime/schema/index";
import { isRunning, type Release, releaseNameOf } from "#runtime/schema/release";
import { type Decision, decide, withRelease } from "#runtime/schema/release-changes";
import type { SchemaDocument } from "#runtime/schema/schema-document";
import type { Cohort } from "./tally.ts";
import { judge, type Verdict } from "./verdict.ts";

const LOOK_MS = 2_000;

/** What the nodes have counted for a release. */
export interface Counted {
  readonly cohorts: readonly Cohort[];
  readonly silentNodes: readonly number[];
}

export interface KeeperOptions {
  readonly registry: Pick<SchemaRegistry, "view" | "changeReleases">;
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  readonly logger: Logger;
  /** True on one node. If two believe it for a moment, each decision is still stored once. */
  isKeeper(): boolean;
  /** Asks all nodes. Those that answer know the registry as this one does. */
  count(release: Release): Promise<Counted>;
  /** Whether a restore has brought the release, and no operator has confirmed it since. */
  isInherited(release: Release): Promise<boolean>;
  /** Tells the audit log and the event rules of a change. Repeating that has no effect. */
  announce(release: Release, changeIndex: number): Promise<void>;
}

/** Whether a keeper has to look at this release. */
export function needsKeeper(release: Release): boolean {
  return isRunning(release) || release.announcedCount < release.history.length;
}

/**
 * Takes the steps of releases, rolls them back, and announces their changes. All that it knows is
 * in the registry or on the nodes, so any node can take over.
 */
export class ReleaseKeeper {
  readonly #options: KeeperOptions;
  /** The releases that it is busy with: a slow one does not hold up the others. */
  readonly #busy = new Set<string>();
  /** The last error of each, which is logged once. */
  readonly #errors = new Map<string, string>();
  /** How the running releases do badly, by their names, as of the last look. */
  readonly #problems = new Map<string, ConditionFinding>();
  #nextLook: ScheduledCall | undefined;
  #isClosed = false;

  constructor(options: KeeperOptions) {
    this.#options = options;
  }

  /** Looks regularly from now on, for as long as a release needs it. */
  wake(): void {
    if (this.#isClosed || this.#nextLook !== undefined) return;
    this.#nextLook = this.#options.scheduler.after(LOOK_MS, () => {
      this.#nextLook = undefined;
      const releases = this.#options.registry.view().document.releases?.filter(needsKeeper) ?? [];
      const isKeeper = this.#options.isKeeper();
      const kept = isKeeper ? releases.filter(isRunning).map(releaseNameOf) : [];
      for (const name of this.#problems.keys())
        if (!kept.includes(name)) this.#problems.delete(name);
      if (releases.length === 0) return this.#errors.clear();
      this.wake();
      if (isKeeper) for (const release of releases) void this.#keep(release);
    });
  }

  close(): void {
    this.#isClosed = true;
    this.#nextLook?.cancel();
  }

  /** How a release does now. Any node can ask. */
  async inspect(release: Release): Promise<Partial<Verdict> & Pick<Counted, "silentNodes">> {
    const { cohorts, silentNodes } = await this.#options.count(release);
    if (!isRunning(release)) return { silentNodes };
    const isInherited = await this.#options.isInherited(release);
    return { ...judge(release, cohorts, this.#options.clock.nowMs(), isInherited), silentNodes };
  }

  /** For the condition `RELEASE_FAILING`; only the node that keeps the releases has any. */
  findings(): readonly ConditionFinding[] {
    return [...this.#problems.values()];
  }

  async #keep(release: Release): Promise<void> {
    const isDue = release.announcedCount < release.history.length;
    // A partition that takes no announcement must not keep a bad deployment in use.
    await Promise.all([
      isRunning(release) && this.#alone(release, "decide", () => this.#decide(release)),
      isDue && this.#alone(release, "announce", () => this.#announce(release)),
    ]);
  }

  async #alone(release: Release, job: string, work: () => Promise<void>): Promise<void> {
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
      holdsFor(decision, judged, release) ? decide(document, release, decision, nowMs) : document,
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

  /** Changes a release as it is stored by now. */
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

/** What an operator has done in the meantime comes first, but another share heals no bad code. */
function holdsFor(decision: Decision, judged: Release, release: Release): boolean {
  if (!isRunning(release)) return false;
  const isSamePolicy = JSON.stringify(release.policy) === JSON.stringify(judged.policy);
  const isSameShare = release.history.length === judged.history.length;
  return isSamePolicy && (isSameShare || decision.to === "rolled-back");
}
