/** Finds the status of an HTTP/1.1 response whose head is too large or malformed for Node. */
import type { ClientRequest } from "node:http";

/**
 * Bytes kept from the start of a response. The status line may follow interim responses, such as
 * 103.
 */
const KEPT_BYTES_MAX = 64 * 1024;

export interface MalformedResponseHead {
  readonly status: number;
  /** The headers that are within the kept bytes. */
  readonly headers: Map<string, string>;
}

/**
 * Calls `onHead` if the parser fails on a head with a final status, before other listeners get the
 * error.
 */
export function watchForMalformedHead(
  request: ClientRequest,
  onHead: (head: MalformedResponseHead) => void,
): void {
  let start = "";
  const keep = (chunk: Buffer): void => {
    start += chunk.toString("latin1", 0, KEPT_BYTES_MAX - start.length);
  };
  request.once("socket", (socket) => {
    socket.prependListener("data", keep);
    request.once("response", () => {
      socket.off("data", keep);
      start = "";
    });
  });
  request.prependOnceListener("error", ({ code }: NodeJS.ErrnoException) => {
    const head = code?.startsWith("HPE_") ? readHead(start) : undefined;
    if (head !== undefined) onHead(head);
  });
}

function readHead(start: string): MalformedResponseHead | undefined {
  const final = start.split(/\r?\n\r?\n/).find((head) => !/^HTTP\/1\.[01] 1\d\d/.test(head)) ?? "";
  const [, status] = /^HTTP\/1\.[01] ([2-5]\d\d)(?:\s|$)/.exec(final) ?? [];
  if (status === undefined) return undefined;
  const fields = Array.from(final.matchAll(/^([\w-]+):(.*)$/gm), ([, name = "", value = ""]) => {
    return [name.toLowerCase(), value.trim()] as const;
  });
  return { status: Number(status), headers: new Map(fields) };
}
