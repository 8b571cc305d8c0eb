/** The change feed over gRPC. */

import type { FeedEvent } from "#connectors/change-feed/feed-event";
import { ServerError } from "#core/errors/index";
import { EMPTY_BODY } from "#platform/listener/server-exchange";
import { IngressError } from "#runtime/submit/ingress-error";
import { shuttingDownError } from "#runtime/submit/routing-failure";
import { changeFeedAuditFields, printAuditFields } from "#security/audit/audit-fields";
import { NO_AUDIT } from "#security/audit/no-audit";
import { INGRESS_OPERATIONS } from "#security/permissions/ingress-operations";
import type { RouteEnvironment } from "../http/environment.ts";
import type { IngressRequest } from "../http/ingress-request.ts";
import { ingressMessageCodec } from "./ingress-message.ts";
import { failureMessageOf } from "./outcome.ts";

/** A change feed stream without new changes sends its cursor at this interval. */
const QUIET_MS = 10_000;
/**
 * Default size limit for a value in a change. It is just under 4 MiB, because most gRPC clients
 * refuse larger messages.
 */
const VALUE_BYTES_DEFAULT = 4 * 1024 * 1024 - 64 * 1024;
const TYPES = { set: 1, clear: 2, "clear-all": 3, completed: 4 } as const;

const requestMessage = ingressMessageCodec<{
  cursor: string;
  services: string[];
  maxValueBytes: number;
}>("FollowChangesRequest");
const responseMessage = ingressMessageCodec<{ cursor: string; change: object }>(
  "FollowChangesResponse",
);

interface FeedCall {
  readonly request: IngressRequest;
  readonly environment: RouteEnvironment;
}

/**
 * Streams the change feed, from the cursor in the client's request.
 *
 * @throws IngressError
 */
export async function* streamChangeFeed(
  messages: AsyncIterator<Uint8Array>,
  call: FeedCall,
  client: AbortSignal,
): AsyncGenerator<Uint8Array> {
  const { changeFeed, authorizer, limits, stopping } = call.environment;
  const { value } = await messages.next();
  const { cursor, services, maxValueBytes } = requestMessage.decode(value ?? EMPTY_BODY);
  const ended = new AbortController();
  const signal = AbortSignal.any([client, stopping, ended.signal]);
  try {
    const feed = await changeFeed?.();
    if (feed === undefined) throw new IngressError("CHANGE_FEED_OFF", "the change feed is off");
    await feed.settings();
    // Serve the change feed without tokens only if its settings allow that: an ingress is often
    // public, and the feed shows the state of every object.
    const isAllowed = (): boolean =>
      authorizer !== undefined || feed.document.settings?.isIngressOpen !== false;
    const readOptions = { cursor: cursor || "now", services, limits, signal };
    const reader = await recordReader(call, readOptions, () => {
      if (!isAllowed()) throw needsTokens();
      return feed.follow(readOptions);
    });
    let isQuiet = true;
    while (!reader.isOver) {
      if (isQuiet) yield responseMessage.encode({ cursor: reader.cursor });
      isQuiet = true;
      const events = await reader.next(QUIET_MS);
      if (!isAllowed()) throw needsTokens();
      for (const event of events) {
        isQuiet = false;
        const change = changeOf(event, maxValueBytes || VALUE_BYTES_DEFAULT);
        yield responseMessage.encode({ cursor: reader.cursor, change });
      }
    }
  } catch (error) {
    throw error instanceof ServerError ? new IngressError(error.code, error.message) : error;
  } finally {
    ended.abort();
  }
  // The node is stopping, so the client resumes on another node.
  if (!client.aborted) throw shuttingDownError();
}

/**
 * Opens a reader of the change feed, and records that in the audit log. The feed shows all state,
 * so its readers are audited even if calls are not.
 */
async function recordReader<T>(
  { request, environment: { feedAudit = NO_AUDIT } }: FeedCall,
  { cursor, services = [] }: { readonly cursor: string; readonly services: string[] | undefined },
  open: () => Promise<T>,
): Promise<T> {
  const identity = request.pass?.identity;
  const event = {
    operation: INGRESS_OPERATIONS.follow_changes,
    identity: identity ?? ({ name: "anyone", proof: "open", roles: [] } as const),
    address: request.exchange.connection.remoteAddress,
    // Leave the cursor and service names out of an anonymous reader's audit entry. By varying them,
    // such a reader could otherwise create unlimited distinct entries.
    ...(identity && printAuditFields(changeFeedAuditFields(cursor, services))),
  };
  return await feedAudit.record(event, open, (outcome) => {
    if (!("error" in outcome)) return {};
    const { error } = outcome;
    const isKnown = error instanceof ServerError || error instanceof IngressError;
    return { error: isKnown ? error.code : "INTERNAL" };
  });
}

function changeOf(event: FeedEvent, valueBytesMax: number): object {
  const { type, value, failure } = event;
  const omitted = value &&
    value.length > valueBytesMax && { value: undefined, omittedBytes: value.length };
  return { ...event, type: TYPES[type], failure: failure && failureMessageOf(failure), ...omitted };
}

function needsTokens(): IngressError {
  const text =
    "this ingress asks for no tokens, so it does not serve the change feed. Set " +
    'ingress.require-token, or allow everyone with "stet change-feed enable --open-ingress"';
  return new IngressError("ROLE_INSUFFICIENT", text);
}
