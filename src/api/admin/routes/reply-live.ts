/**
 * Long polling for routes whose responses change: a client that has a response can wait for the
 * next one.
 */
import type { AdminServices } from "../admin-services.ts";
import { durationSchema } from "../duration-schema.ts";
import type { RouteReply, RouteRequest } from "../route.ts";
import { type LongPollQuery, matchesIfNoneMatch } from "../views/live-responses.ts";

const WAIT_MS_MAX = 60_000;

/**
 * Schema of a long-polling route's query parameter "wait", the maximum time to wait for a new
 * response.
 */
export const longPollWaitSchema = durationSchema().describe(
  "With if-none-match: how long to wait for another answer, such as 30s; a minute at most. " +
    "Without: how long to wait for the index, a second at most",
);
/** OpenAPI description of status 304 on a long-polling route. */
export const NOT_MODIFIED_DESCRIPTION =
  "The client has this answer: it has sent its etag as if-none-match";

type LiveRequest = RouteRequest<{ readonly wait?: number | undefined }, unknown>;

/**
 * Responds immediately or, if the client sent an ETag and the query parameter "wait", as soon as
 * the response differs from the client's. Responds with 304 if it does not change in time.
 */
export async function replyWithLongPoll(
  liveQuery: LongPollQuery,
  { query, ifNoneMatch: known, signal }: LiveRequest,
  { live }: AdminServices,
): Promise<RouteReply> {
  const waitMs = Math.min(query.wait ?? 0, WAIT_MS_MAX);
  const isWaiting = known !== undefined && waitMs > 0;
  const found = await (isWaiting
    ? live.next(liveQuery, { known, waitMs, signal })
    : live.answer(liveQuery, query.wait !== undefined, signal));
  // Without `no-store`, browsers show a cached response when the user goes back or restores a tab.
  const headers = { "cache-control": "no-store", etag: found?.etag ?? known ?? "" };
  if (found === undefined || (known !== undefined && matchesIfNoneMatch(found, known)))
    return { status: 304, headers };
  const { bytes } = found;
  return { status: 200, bytes, headers: { "content-type": "application/json", ...headers } };
}
