/** Implements `grpc.health.v1.Health` for load balancers and probes. */
import { setTimeout as sleep } from "node:timers/promises";
import { decodeUnprefixed, encodeUnprefixed } from "#base/unprefixed-codec";
import { field, message, optional, string, uint } from "#base/wire-codec";
import { serviceNotFound } from "#runtime/submit/ingress-error";
import { shuttingDownError } from "#runtime/submit/routing-failure";
import type { RouteEnvironment } from "../http/environment.ts";
import { decodeClientMessage } from "./ingress-message.ts";
import { findServiceByGrpcName } from "./method-names.ts";

/** Full name of the service. */
export const HEALTH_SERVICE = "grpc.health.v1.Health";
const SERVING = 1;
const NOT_SERVING = 2;
const SERVICE_UNKNOWN = 3;
/** Interval at which a health watch checks again whether its service exists. */
const WATCH_MS = 1_000;

const requestCodec = message<{ service: string | undefined }>({
  service: optional(1, string),
});
const responseCodec = message<{ status: number }>({ status: field(1, uint) });

/**
 * Handles a health check. The status is SERVING unless the node is about to stop.
 *
 * @throws IngressError for an unknown service
 */
export function checkHealth(received: Uint8Array, { stopping, ...known }: Watched): Uint8Array {
  const { service = "" } = decodeClientMessage(() => decodeUnprefixed(requestCodec, received));
  if (!isKnown(service, known)) throw serviceNotFound(service);
  return encodeUnprefixed(responseCodec, { status: stopping.aborted ? NOT_SERVING : SERVING });
}

/**
 * Streams the health of a service: its current status, and then every change.
 *
 * @throws IngressError
 */
export async function* watchHealth(
  messages: AsyncIterator<Uint8Array>,
  { stopping, ...known }: Watched,
  signal: AbortSignal,
): AsyncGenerator<Uint8Array> {
  const first = await messages.next();
  if (first.done === true) return;
  const { service = "" } = decodeClientMessage(() => decodeUnprefixed(requestCodec, first.value));
  const isOver = AbortSignal.any([signal, stopping]);
  let lastSent: number | undefined;
  while (!isOver.aborted) {
    const status = isKnown(service, known) ? SERVING : SERVICE_UNKNOWN;
    if (status !== lastSent) yield encodeUnprefixed(responseCodec, { status });
    lastSent = status;
    // The sleep rejects when the client leaves or the node stops. Ignore that, since the loop then
    // ends.
    await sleep(WATCH_MS, undefined, { signal: isOver }).catch(() => {});
  }
  yield encodeUnprefixed(responseCodec, { status: NOT_SERVING });
  throw shuttingDownError();
}

/** The services whose health a client can check. */
interface Known extends Pick<RouteEnvironment, "handlers" | "contracts"> {
  readonly builtIn: readonly string[];
}

/** Context for a health watch: the known services, and the signal that the node is stopping. */
interface Watched extends Known, Pick<RouteEnvironment, "stopping"> {}

function isKnown(service: string, { handlers, contracts, builtIn }: Known): boolean {
  if (service === "" || builtIn.includes(service)) return true;
  if (contracts?.find(service) !== undefined) return true;
  return findServiceByGrpcName(handlers, service) !== undefined;
}
