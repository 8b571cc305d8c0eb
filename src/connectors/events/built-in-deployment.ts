/**
 * Presents an event destination to the registry and the invoker as a deployment with one private
 * virtual object.
 */
import { deploymentIdFromUlid, EVENT_HANDLER, eventServiceOf, sha256 } from "#core/model/index";
import type { StoredDeployment } from "#runtime/schema/index";
import type { EventDestination } from "./events-document.ts";

/**
 * The service protocol version that the invoker uses to deliver events. The protocol runs in
 * process, without a connection.
 */
export const EVENTS_PROTOCOL_VERSION = 6;

/**
 * Builds a destination's deployment. Its id is derived from the name, so pending events still find
 * a destination that was deleted and created again.
 */
export function deploymentForDestination({
  name,
  retentionMs,
}: EventDestination): StoredDeployment {
  const service = eventServiceOf(name);
  const options = {
    public: false,
    preloadedStateKeys: [],
    lazyState: true,
    journalRetentionMs: retentionMs,
    idempotencyRetentionMs: retentionMs,
  };
  const handlers = [{ name: EVENT_HANDLER, type: "exclusive", options: {} }] as const;
  return {
    id: deploymentIdFromUlid(sha256(Buffer.from(service)).subarray(0, 16)),
    uri: `http://events.invalid/${name}`,
    isBuiltIn: true,
    httpVersion: "http1",
    protocolMode: "request-response",
    minProtocolVersion: EVENTS_PROTOCOL_VERSION,
    maxProtocolVersion: EVENTS_PROTOCOL_VERSION,
    additionalHeaders: [],
    metadata: {},
    createdAtMs: 0,
    services: [{ name: service, type: "virtual-object", revision: 1, options, handlers }],
  };
}
