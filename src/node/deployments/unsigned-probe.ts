/** Asks a deployment for its manifest as a stranger would, to learn whether it checks requests. */
import type { DiscoverRequest, SendDiscoveryRequest } from "#api/admin/index";
import { errorMessage } from "#base/error-message";
import { revealHeaders } from "#base/secret";
import { DISCOVERY_ACCEPT, isManifestType } from "#core/service-protocol/index";
import { GrpcStatusError } from "#runtime/invoker/index";
import { parseDeploymentAddress, type ResolvedDeployment } from "#runtime/schema/index";

/** What an unsigned request has shown. `open` means that the deployment has sent its manifest. */
export type ProbeResult =
  { readonly kind: "open" | "closed" } | { readonly kind: "unknown"; readonly reason: string };

/** The statuses below 500 with which a server puts a request off, instead of refusing it. */
const TRY_LATER: readonly number[] = [408, 425, 429];

/**
 * Builds the request of a stranger who knows the address, but none of the deployment's secrets: its
 * query, its headers and its ID token. Routing headers stay, since they are part of the address.
 *
 * @returns undefined if a stranger has no address to call: AWS authorizes each call of a Lambda
 *   function, and handlers that dial in get their requests over their own connection
 */
export function unsignedRequestOf(
  { uri, httpVersion, additionalHeaders }: ResolvedDeployment,
  routingHeaders: readonly string[],
): DiscoverRequest | undefined {
  const scheme = parseDeploymentAddress(uri)?.scheme;
  if (scheme === "lambda" || scheme === "dial-in") return undefined;
  const routing = additionalHeaders.filter(([name]) => routingHeaders.includes(name));
  return {
    uri: uri.replace(/\?.*/s, "").replace(/(?<=^\w+:\/\/)[^/]*@/, ""),
    secretUri: undefined,
    httpVersion,
    headers: [["accept", DISCOVERY_ACCEPT], ...revealHeaders(routing)],
  };
}

/** Sends one unsigned request, and never rejects. */
export async function probeUnsigned(
  send: SendDiscoveryRequest,
  request: DiscoverRequest,
): Promise<ProbeResult> {
  try {
    const { status, headers } = await send(request);
    if (status >= 500 || TRY_LATER.includes(status)) {
      return { kind: "unknown", reason: `it has answered with the status ${status}` };
    }
    // A gateway may refuse with any status, or with its sign-in page and the status 200.
    const isOpen = status < 300 && isManifestType(headers.get("content-type"));
    return { kind: isOpen ? "open" : "closed" };
  } catch (error) {
    if (error instanceof GrpcStatusError && error.isDenied) return { kind: "closed" };
    return { kind: "unknown", reason: errorMessage(error) };
  }
}
