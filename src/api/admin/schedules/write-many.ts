import { forEachLimited } from "#async/for-each-limited";
import { hasCode } from "#core/errors/index";
import { AdminError } from "../admin-error.ts";
import type { AdminServices } from "../admin-services.ts";
import { toAdminError } from "../error-mapping.ts";

/** Maximum concurrent requests. Concurrency lets partitions batch their disk writes. */
const CONCURRENCY_MAX = 128;
/**
 * The most tries of a schedule write that an overloaded partition refuses. They add up to half a
 * minute.
 */
const TRIES_MAX = 300;
const TRY_AGAIN_MS = 100;

/** Cancellation and progress callback of a request that changes many schedules. */
export interface BulkScheduleWriteOptions {
  /** No further write starts once this signal is aborted. */
  readonly signal: AbortSignal;
  readonly onWritten?: () => void;
}

/**
 * Changes many schedules in any order, and stops at the first failure.
 *
 * @throws AdminError that says how many changes were made
 */
export async function writeSchedules<T>(
  items: readonly T[],
  write: (item: T) => Promise<unknown>,
  { pause, signal, onWritten }: BulkScheduleWriteOptions & Pick<AdminServices, "pause">,
): Promise<void> {
  let count = 0;
  let failure: unknown;
  await forEachLimited(items, CONCURRENCY_MAX, async (item) => {
    if (failure !== undefined || signal.aborted) return;
    try {
      await writeWithRetries(() => write(item), pause);
      count++;
      onWritten?.();
    } catch (error) {
      failure ??= error;
    }
  });
  if (signal.aborted) throw new AdminError("REQUEST_ABORTED", "The client has left");
  if (failure === undefined) return;
  const refusal = toAdminError(failure);
  if (refusal === undefined) throw failure;
  const { code, message, headers } = refusal;
  const soFar = `${count} of ${items.length} changes are made. Repeat it to make the others`;
  throw new AdminError(code, `${message}. ${soFar}`, { headers, cause: failure });
}

async function writeWithRetries(
  write: () => Promise<unknown>,
  pause: AdminServices["pause"],
): Promise<void> {
  for (let tries = 1; ; tries++) {
    try {
      await write();
      return;
    } catch (error) {
      // Another request has deleted the schedule in the meantime, so the write counts as done.
      if (error instanceof AdminError && error.code === "SCHEDULE_NOT_FOUND") return;
      if (tries === TRIES_MAX || !hasCode(error, "PARTITION_OVERLOADED")) throw error;
      await pause(TRY_AGAIN_MS);
    }
  }
}
