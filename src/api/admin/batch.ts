import { z } from "zod";
import { AdminError } from "./admin-error.ts";

/** The maximum number of ids in one batch request. */
export const BATCH_IDS_MAX = 1_000;

type Parsed<Id> =
  { readonly ok: true; readonly value: Id } | { readonly ok: false; readonly error: string };

/** Returns the schema of the id list in a batch request's body. */
export function batchIdsSchema<Id>(parse: (text: string) => Parsed<Id>) {
  const id = z.string().transform((text, context): Id => {
    const parsed = parse(text);
    if (parsed.ok) return parsed.value;
    context.addIssue({ code: "custom", message: parsed.error });
    return z.NEVER;
  });
  return z.array(id).describe(`At most ${BATCH_IDS_MAX}`);
}

/**
 * Refuses a batch request that has more than `BATCH_IDS_MAX` items.
 * @throws AdminError `INVALID_ARGUMENT`
 */
export function checkBatchSize({ length }: readonly unknown[]): void {
  if (length <= BATCH_IDS_MAX) return;
  throw new AdminError(
    "INVALID_ARGUMENT",
    `Batch size ${length} exceeds maximum allowed size of ${BATCH_IDS_MAX}`,
  );
}
