/** Decides where `serve` has to use `node:http2` instead of our HTTP/2 server. */
import { requestInMemory } from "./memory-request.ts";
import type { RequestHandler } from "./worker-transport.ts";

/**
 * `light-streams.ts` and `sdk-cores.ts` fit these versions: check both before you add one.
 * `stet/serve` runs with whichever SDK a project has.
 */
const KNOWN_VERSIONS = ["1.17.2", "1.18.4"];

/** Returns undefined if our server works here. */
export async function findFallbackReason(
  handler: RequestHandler,
  versions: Readonly<Record<string, string | undefined>>,
): Promise<string | undefined> {
  // Our server writes to the descriptors of sockets, which these runtimes only imitate.
  if ("bun" in versions || "deno" in versions) return "this runtime is not Node.js";
  // The SDK does not export its version, but names it in each response.
  const headers = await requestInMemory(handler, { url: "/health", headers: {}, body: [] });
  const sdk = headers?.["x-restate-server"];
  const isKnown = KNOWN_VERSIONS.some((version) => sdk === `restate-sdk-typescript/${version}`);
  return isKnown ? undefined : `the SDK is not ${KNOWN_VERSIONS.join(" or ")}`;
}
