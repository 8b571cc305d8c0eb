/** Declares how many calls an app takes at a time. The nodes hold all its processes to that. */

const BOUND_METADATA = "stet.app-concurrency";
/** This leaves pages two of the ten connections that a pool of `pg` has by default. */
const DEFAULT_BOUND = 8;

/** @throws TypeError for a value that would bound nothing, or let nothing run */
export function readBound(concurrency = DEFAULT_BOUND): number {
  const isWhole = Number.isSafeInteger(concurrency) || concurrency === Infinity;
  if (isWhole && concurrency >= 1) return concurrency;
  throw new TypeError("The concurrency of a mount must be a whole number from 1, or Infinity");
}

/** Adds the bound to each service in the response to a discovery. */
export async function withBound(response: Response, bound: number): Promise<Response> {
  if (bound === Infinity) return response;
  const manifest = (await response.json()) as { services: { metadata?: object }[] };
  for (const service of manifest.services) {
    service.metadata = { ...service.metadata, [BOUND_METADATA]: `${bound}` };
  }
  return new Response(JSON.stringify(manifest), { headers: response.headers });
}
