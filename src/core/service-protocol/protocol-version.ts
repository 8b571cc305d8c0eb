export const PROTOCOL_VERSION_MIN = 5;
export const PROTOCOL_VERSION_MAX = 7;

/** A version of the service protocol that the server supports. */
export type ProtocolVersion = 5 | 6 | 7;

/** Range of versions, both ends included. */
export interface VersionRange {
  readonly min: number;
  readonly max: number;
}

/** Returns whether the server supports this protocol version. */
export function isSupportedVersion(version: number): version is ProtocolVersion {
  return (
    Number.isInteger(version) && version >= PROTOCOL_VERSION_MIN && version <= PROTOCOL_VERSION_MAX
  );
}

/**
 * Chooses the version of a new invocation: the newest that both sides speak.
 *
 * @param serverMax newest version that the server may use; at most `PROTOCOL_VERSION_MAX`
 * @returns undefined if the ranges do not intersect
 */
export function chooseProtocolVersion(
  deployment: VersionRange,
  serverMax: number,
): ProtocolVersion | undefined {
  const version = Math.min(deployment.max, serverMax);
  return version >= deployment.min && isSupportedVersion(version) ? version : undefined;
}

/**
 * Returns the content type of an invocation stream, in both directions. Both sides compare it
 * exactly.
 */
export function invocationContentType(version: number): string {
  return `application/vnd.restate.invocation.v${version}`;
}

/** The header that tells a handler where its steps can write to streams. */
export const INGRESS_URL_HEADER = "stet-ingress-url";

/** The response header in which a worker gives its name. */
export const WORKER_HEADER = "stet-worker";

/** The header with the number of an attempt. Only retries have it. */
export const ATTEMPT_HEADER = "stet-attempt";

/** The header with the time at which an attempt started. A step repeats it to begin a draft. */
export const ATTEMPT_START_HEADER = "stet-attempt-start";

/** The header by which the libraries bound the retries of a handler's own code. */
export const FAILED_ATTEMPTS_HEADER = "stet-failed-attempts";

/** The header that allows frames of `KEEP_ALIVE_TYPE` in the response. */
export const KEEP_ALIVE_HEADER = "stet-keep-alive";

/** A frame of this type only keeps proxies from closing a silent response. The node drops it. */
export const KEEP_ALIVE_TYPE = 0xffff;

/** The header that counts the attempts since the last entry that were lost while a step ran. */
export const LOST_ATTEMPTS_HEADER = "stet-lost-attempts";

/** The header with the open permits that a budget has refused to pay for again, as JSON. */
export const REFUSED_PERMITS_HEADER = "stet-refused-permits";

/** The header with the token for an attempt's heartbeats. */
export const HEARTBEAT_HEADER = "stet-heartbeat";

/** The header in the answer to a heartbeat or an append that tells a step to stop. */
export const ATTEMPT_STATE_HEADER = "stet-attempt-state";
