/** Computes the URL at which handlers reach the ingress of this node. */
import { toBaseUrl } from "#platform/config/base-url";
import type { ListenerConfiguration } from "#platform/config/index";
import { advertisedUrlOf, urlOfHostAndPort } from "#platform/listener/port";

const LOOPBACK = /^(127\.|::1$|localhost$)/;

/**
 * Returns the URL without a trailing slash. Returns undefined if the ingress has no TCP address, or
 * if the system has yet to choose its port.
 *
 * @param listener the settings of the ingress, with the port that it is bound to if it is open
 */
export function ingressUrlOf(
  listener: ListenerConfiguration,
  scheme: "http" | "https",
): string | undefined {
  const { advertisedAddress, listenMode, host, port } = listener;
  if (advertisedAddress !== undefined) return toBaseUrl(advertisedAddress);
  if (listenMode === "unix" || port === 0) return undefined;
  // The ingress inherits `advertised-host` from the node, but on loopback it cannot be reached
  // under that name.
  const isLocal = LOOPBACK.test(host);
  return toBaseUrl(
    isLocal ? urlOfHostAndPort(host, port, scheme) : advertisedUrlOf(listener, scheme),
  );
}
