import { ServerError } from "#core/errors/index";
import { impliedRules, type StoredService } from "#runtime/schema/index";
import type { AdminServices } from "./admin-services.ts";
import type { RuleServices } from "./routes/rules.ts";

const PATIENCE_MS = 10_000;

/**
 * Waits until partitions follow what these services ask for with `stet.concurrency` and `stet.rate`,
 * so that the first calls keep to it too.
 *
 * @throws ServerError `PARTITION_UNAVAILABLE`
 */
export async function followDeclaredLimits(
  { awaitLimits }: AdminServices & Partial<Pick<RuleServices, "awaitLimits">>,
  declaring: readonly StoredService[],
): Promise<void> {
  if (impliedRules(declaring).length === 0) return;
  const [behind] = (await awaitLimits?.(PATIENCE_MS)) ?? [];
  if (behind === undefined) return;
  const text = `The change is stored, but partition ${behind} does not follow its limits yet`;
  throw new ServerError("PARTITION_UNAVAILABLE", text);
}
