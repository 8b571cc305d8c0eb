/** A destination as the registry and the invoker see it: a deployment with one private object. */
import { deploymentIdFromUlid, EVENT_HANDLER, eventServiceOf, sha256 } from "#core/model/index";
import type { StoredDeployment } from "#runtime/schema/index";
import type { Destination } from "./event-book.ts";

/** Spoken in the process; no connection leads there. */
export const EVENTS_PROTOCOL_VERSION = 6;

/** The id follows from the name, so events still find a destination that was created again. */
export function deploymentOf({ name, retentionMs }: Destination): StoredDeployment {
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
