/** Decides where `serve` has to use `node:http2` instead of our HTTP/2 server. */
import { PassThrough, Readable } from "node:stream";
import type { RequestHandler } from "./worker-transport.ts";

/** `light-streams.ts` fits this version. `stet/serve` runs with whichever SDK a project has. */
const KNOWN_SDK = "restate-sdk-typescript/1.17.2";
const PROBE_MS = 1_000;

/** Returns undefined if our server works here. */
export async function findFallbackReason(
  handler: RequestHandler,
  versions: Readonly<Record<string, string | undefined>>,
): Promise<string | undefined> {
  // Our server writes to the descriptors of sockets, which these runtimes only imitate.
  if ("bun" in versions || "deno" in versions) return "this runtime is not Node.js";
  return (await readSdkName(handler)) === KNOWN_SDK ? undefined : `the SDK is not ${KNOWN_SDK}`;
}

/** The SDK does not export its version, but names it in each response. */
function readSdkName(handler: RequestHandler): Promise<string | undefined> {
  let timer: NodeJS.Timeout;
  return new Promise<string | undefined>((resolve, reject) => {
    timer = setTimeout(reject, PROBE_MS);
    const head = { httpVersionMajor: 2, method: "GET", url: "/health", headers: {} };
    const writeHead = (_status: number, headers?: Record<string, string>) =>
      resolve(headers?.["x-restate-server"]);
    const response = Object.assign(new PassThrough().resume(), { writeHead });
    handler(Object.assign(Readable.from([]), head) as never, response as never);
  })
    .catch(() => undefined)
    .finally(() => clearTimeout(timer));
}
