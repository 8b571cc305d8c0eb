import { PassThrough, Readable } from "node:stream";
import type { RequestHandler } from "./worker-transport.ts";

type Headers = Readonly<Record<string, string>>;

const TIMEOUT_MS = 1_000;

/**
 * Runs a request through the SDK's handler without a connection, on streams that any version takes.
 * Resolves to the headers of the response at its end, or to undefined if the handler fails.
 */
export function requestInMemory(
  handler: RequestHandler,
  { body, ...head }: { readonly url: string; readonly headers: Headers; readonly body: Buffer[] },
): Promise<Headers | undefined> {
  let timer: NodeJS.Timeout;
  return new Promise<Headers>((resolve, reject) => {
    timer = setTimeout(reject, TIMEOUT_MS);
    const request = Object.assign(Readable.from(body), head, { httpVersionMajor: 2 });
    const response = new PassThrough().resume().on("error", reject);
    const writeHead = (_: number, headers: Headers) => response.on("end", () => resolve(headers));
    handler(request as never, Object.assign(response, { writeHead }) as never);
  })
    .catch(() => undefined)
    .finally(() => clearTimeout(timer));
}
