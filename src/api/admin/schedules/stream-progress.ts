/**
 * Streams the progress of applying a set of schedules, as lines of JSON. The last line has the
 * outcome.
 */
import type { ApplyDeclaredSetReply } from "#core/api-types/schedules";
import type { AdminServices } from "../admin-services.ts";
import { toAdminError } from "../error-mapping.ts";
import type { ReplyStream } from "../route.ts";
import { applyScheduleSetPlan, type ScheduleSetPlan } from "./apply-set.ts";
import type { BulkScheduleWriteOptions } from "./write-many.ts";

/** A client asks for progress lines by accepting this content type. */
export const NDJSON_CONTENT_TYPE = "application/x-ndjson";
const PROGRESS_MS = 500;

/**
 * Applies the planned changes to a set of schedules, and returns a response stream that reports the
 * progress.
 */
export function applyScheduleSetWithProgress(
  plan: ScheduleSetPlan,
  services: AdminServices,
  follower: Pick<BulkScheduleWriteOptions, "signal">,
): ReplyStream {
  return { contentType: NDJSON_CONTENT_TYPE, chunks: linesOf(plan, services, follower) };
}

async function* linesOf(
  plan: ScheduleSetPlan,
  services: AdminServices,
  { signal }: Pick<BulkScheduleWriteOptions, "signal">,
): AsyncGenerator<Uint8Array> {
  let done = 0;
  const onWritten = (): void => void done++;
  const ended: Promise<ApplyDeclaredSetReply> = applyScheduleSetPlan(plan, services, {
    signal,
    onWritten,
  }).then(
    () => ({ changes: plan.changes }),
    (error: unknown) => {
      const refusal = toAdminError(error);
      if (refusal === undefined) services.logger.error("Schedules could not be applied", { error });
      const { code, message } = refusal ?? { code: "INTERNAL", message: "Internal server error" };
      return { error: { code, message } };
    },
  );
  for (;;) {
    const end = await Promise.race([ended, services.pause(PROGRESS_MS)]);
    yield Buffer.from(`${JSON.stringify(end ?? { done, of: plan.writes.size })}\n`);
    if (end !== undefined) return;
  }
}
