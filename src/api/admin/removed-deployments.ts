import type { ScheduledCall, Scheduler } from "#base/clock";
import type { Logger } from "#base/logger";
import type { DeploymentId } from "#core/model/index";
import type { PartitionScanner } from "#runtime/partition/index";
import type { SchemaRegistry, SchemaSnapshot } from "#runtime/schema/index";
import { deploymentForNextAttempt } from "./code-needs.ts";

/** The dependencies for finding the deployments that calls still need. */
export interface InvocationScanDependencies {
  /** `forget` drops the scan's age and its problem once no further round is due. */
  readonly scanner: Pick<PartitionScanner, "invocations"> & { forget(): void };
  readonly scheduler: Scheduler;
}

/**
 * The delay between a deployment's removal and the first scan for calls that still need it. By then
 * every node has seen the removal, and has recorded the calls that it accepted before.
 */
const FIRST_SCAN_MS = 60_000;
/** The interval between further scans. It is long because each scan reads all invocations. */
const NEXT_SCAN_MS = 600_000;

/**
 * Forgets removed deployments once two scans in a row have found no call that needs them, since one
 * can miss a call on its way between partitions. The node on which the deployments were changed
 * runs the scans. If it stops first, the node that makes the next change takes over.
 */
export class RemovedDeploymentCleaner {
  readonly #registry: SchemaRegistry;
  readonly #inventory: InvocationScanDependencies;
  readonly #logger: Logger;
  #nextScan: ScheduledCall | undefined;
  /** The last scan has found no call that needs these. */
  #unneeded: readonly DeploymentId[] = [];
  #isClosed = false;

  constructor(registry: SchemaRegistry, inventory: InvocationScanDependencies, logger: Logger) {
    this.#registry = registry;
    this.#inventory = inventory;
    this.#logger = logger;
  }

  /** Schedules a scan after a change of deployments, unless a scan is already scheduled. */
  noteChange(): void {
    if (this.#nextScan === undefined) this.#scanAfter(FIRST_SCAN_MS);
  }

  close(): void {
    this.#isClosed = true;
    this.#nextScan?.cancel();
  }

  #scanAfter(delayMs: number): void {
    // A deployment that is removed during the delay waits for the scan after this one.
    const removed = this.#registry.view().document.removed.map(({ id }) => id);
    if (removed.length === 0) this.#inventory.scanner.forget();
    if (this.#isClosed || removed.length === 0) return;
    this.#nextScan = this.#inventory.scheduler.after(delayMs, () => {
      this.#forgetUnneeded(removed)
        .catch((error: unknown) => {
          this.#logger.debug("Cannot check yet which removed deployments are in use", { error });
        })
        .finally(() => {
          this.#nextScan = undefined;
          this.#scanAfter(NEXT_SCAN_MS);
        });
    });
  }

  async #forgetUnneeded(removed: readonly DeploymentId[]): Promise<void> {
    const schema = this.#registry.view();
    const needed = await findNeeded(schema, this.#inventory.scanner);
    const before = new Set(this.#unneeded);
    this.#unneeded = removed.filter((id) => !needed.has(id));
    const ids = this.#unneeded.filter((id) => before.has(id));
    if (ids.length === 0) return;
    await this.#registry.forgetRemoved(new Set(ids));
    this.#logger.info("These removed deployments are no longer in use", { deployments: ids });
  }
}

/**
 * Returns the deployments that calls still need. A completed call can be restarted on its own.
 * Schedules and subscriptions are not checked, since they never call a removed deployment.
 */
async function findNeeded(
  schema: SchemaSnapshot,
  scanner: InvocationScanDependencies["scanner"],
): Promise<ReadonlySet<DeploymentId | undefined>> {
  const needed = new Set<DeploymentId | undefined>();
  // Scan the partitions instead of using SQL, because a node builds the SQL index only when clients
  // query it.
  for await (const page of scanner.invocations({})) {
    for (const { status, pinnedDeploymentId, attempt, target } of page) {
      needed.add(pinnedDeploymentId);
      if (status === "completed") continue;
      const running = attempt?.phase === "running" ? attempt.lastAttemptDeploymentId : undefined;
      needed.add(
        deploymentForNextAttempt(schema, { ...target, pinned: pinnedDeploymentId ?? running }),
      );
    }
  }
  return needed;
}
