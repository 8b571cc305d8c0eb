import { z } from "zod";
import { DEFAULT_REQUEST_BYTES_MAX } from "#base/tool-requests";
import { ServerError } from "#core/errors/index";
import { awaitFirstBodyTimeSlice, UNTHROTTLED_BODY_BYTES } from "#platform/listener/body-throttle";
import type { ConnectionInfo } from "#platform/listener/connection-info";
import type { HttpRequest, HttpResponse } from "#platform/listener/http-server";
import type { NodePortsOptions } from "../world.ts";

/**
 * The most host names in a join request. The count is checked before the names are validated, since
 * each invalid name would allocate an error.
 */
const HOSTS_MAX = 1_000;

const newNode = z.object({
  secret: z.string(),
  name: z.string(),
  hosts: z.array(z.unknown()).max(HOSTS_MAX).pipe(z.array(z.string())),
  request: z.string(),
});

/**
 * Handles `POST /join`, which issues a certificate to a new node. A client without a valid join
 * token gets no information beyond the refusal.
 */
export async function handleJoin(
  admit: NodePortsOptions["admit"],
  request: HttpRequest,
  response: HttpResponse,
  connection: ConnectionInfo,
): Promise<void> {
  const body = await readBody(request);
  if (body !== undefined && body.length > UNTHROTTLED_BODY_BYTES) {
    const turn = awaitFirstBodyTimeSlice(true);
    // Refuse with status 503 if too many requests wait. The joining node then retries.
    if (turn === undefined) return end(response, 503, "This node is busy with other requests");
    await turn;
  }
  const node = newNode.safeParse(body && parseJson(body));
  if (!node.success) return end(response, 400, "This is no request of a new node");
  try {
    const certificate = await admit(node.data, connection);
    if (certificate !== undefined) end(response, 200, certificate);
    else end(response, 404, "This node issues no certificates");
  } catch (error) {
    if (!(error instanceof ServerError)) throw error;
    end(response, error.status, error.message);
  }
}

/** Reads the request body. Returns undefined if it exceeds `DEFAULT_REQUEST_BYTES_MAX`. */
async function readBody(request: HttpRequest): Promise<Buffer | undefined> {
  if (Number(request.headers["content-length"]) > DEFAULT_REQUEST_BYTES_MAX) return undefined;
  const chunks: Buffer[] = [];
  let bytes = 0;
  // Leaving the loop early must not close the connection before the refusal is sent.
  const body = request.iterator({ destroyOnReturn: false }) as AsyncIterable<Buffer>;
  for await (const chunk of body) {
    bytes += chunk.length;
    if (bytes > DEFAULT_REQUEST_BYTES_MAX) return undefined;
    chunks.push(chunk);
  }
  return Buffer.concat(chunks);
}

function parseJson(body: Buffer): unknown {
  try {
    return JSON.parse(body.toString());
  } catch {
    return undefined;
  }
}

function end(response: HttpResponse, status: number, text: string): void {
  response.statusCode = status;
  response.end(`${text.trimEnd()}\n`);
}
