/** Routes whose answers change: clients that have one may wait for the next. */
import type { AdminServices } from "../admin-services.ts";
import { durationSchema } from "../duration-schema.ts";
import type { RouteReply, RouteRequest } from "../route.ts";
import { isKnown, type LiveQuestion } from "../views/live-answers.ts";

const WAIT_MS_MAX = 60_000;

/** For the query of such a route. */
export const wait = durationSchema().describe(
  "With if-none-match: how long to wait for another answer, such as 30s; a minute at most. " +
    "Without: how long to wait for the index, a second at most",
);
/** What 304 means there. */
export const NOT_MODIFIED = "The client has this answer: it has sent its etag as if-none-match";

type LiveRequest = RouteRequest<{ readonly wait?: number | undefined }, unknown>;

/** Answers at once, or as soon as there is something else to say than what the client knows. */
export async function replyLive(
  question: LiveQuestion,
  { query, ifNoneMatch: known, signal }: LiveRequest,
  { live }: AdminServices,
): Promise<RouteReply> {
  const waitMs = Math.min(query.wait ?? 0, WAIT_MS_MAX);
  const isWaiting = known !== undefined && waitMs > 0;
  const found = await (isWaiting
    ? live.next(question, { known, waitMs, signal })
    : live.answer(question, query.wait !== undefined, signal));
  // Browsers show what they have stored without asking, when people go back or restore a tab.
  const headers = { "cache-control": "no-store", etag: found?.etag ?? known ?? "" };
  if (found === undefined || (known !== undefined && isKnown(found, known)))
    return { status: 304, headers };
  const { bytes } = found;
  return { status: 200, bytes, headers: { "content-type": "application/json", ...headers } };
}
