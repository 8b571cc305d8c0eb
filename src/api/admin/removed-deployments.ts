import type { ScheduledCall, Scheduler } from "#base/clock";
import type { Logger } from "#base/logger";
import type { DeploymentId } from "#core/model/index";
import type { PartitionScanner } from "#runtime/partition/index";
import type { SchemaRegistry, SchemaSnapshot } from "#runtime/schema/index";
import { deploymentOfCall } from "./code-needs.ts";

/** What tells which deployments calls still need. */
export interface CallInventory {
  readonly scanner: Pick<PartitionScanner, "invocations">;
  readonly scheduler: Scheduler;
}

/** By then every node knows of a removal, and the calls that it let in before are recorded. */
const FIRST_LOOK_MS = 60_000;
/** Between further looks, since each reads all invocations. */
const NEXT_LOOK_MS = 600_000;

/**
 * Forgets removed deployments once no call needs them. The node on which deployments were changed
 * looks; what it has not finished when it stops is left to the node that makes the next change.
 */
export class RemovedDeployments {
  readonly #registry: SchemaRegistry;
  readonly #inventory: CallInventory;
  readonly #logger: Logger;
  #nextLook: ScheduledCall | undefined;
  #isClosed = false;

  constructor(registry: SchemaRegistry, inventory: CallInventory, logger: Logger) {
    this.#registry = registry;
    this.#inventory = inventory;
    this.#logger = logger;
  }

  /** Deployments have changed: looks for removed ones in a while. */
  noteChange(): void {
    if (this.#nextLook === undefined) this.#lookAfter(FIRST_LOOK_MS);
  }

  close(): void {
    this.#isClosed = true;
    this.#nextLook?.cancel();
  }

  #lookAfter(delayMs: number): void {
    if (this.#isClosed || this.#registry.view().document.removed.length === 0) return;
    this.#nextLook = this.#inventory.scheduler.after(delayMs, () => {
      this.#forgetUnneeded()
        .catch((error: unknown) => {
          this.#logger.debug("Cannot tell yet which removed deployments calls need", { error });
        })
        .finally(() => {
          this.#nextLook = undefined;
          this.#lookAfter(NEXT_LOOK_MS);
        });
    });
  }

  async #forgetUnneeded(): Promise<void> {
    const schema = this.#registry.view();
    const needed = await findNeeded(schema, this.#inventory.scanner);
    const ids = schema.document.removed.map(({ id }) => id).filter((id) => !needed.has(id));
    if (ids.length === 0) return;
    await this.#registry.forgetRemoved(new Set(ids));
    this.#logger.info("No call needs these removed deployments any more", { deployments: ids });
  }
}

/** Where unfinished calls go. Schedules and subscriptions never call a removed deployment. */
async function findNeeded(
  schema: SchemaSnapshot,
  scanner: CallInventory["scanner"],
): Promise<ReadonlySet<DeploymentId | undefined>> {
  const needed = new Set<DeploymentId | undefined>();
  // Not with SQL, whose index a node builds only for those who ask.
  for await (const page of scanner.invocations({})) {
    for (const { status, pinnedDeploymentId, attempt, target } of page) {
      if (status === "completed") continue;
      const running = attempt?.phase === "running" ? attempt.lastAttemptDeploymentId : undefined;
      needed.add(deploymentOfCall(schema, { ...target, pinned: pinnedDeploymentId ?? running }));
    }
  }
  return needed;
}
