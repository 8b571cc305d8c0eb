/** Sends requests to a port of Stet. */
import { once } from "node:events";
import * as http from "node:http";
import * as https from "node:https";
import { text } from "node:stream/consumers";
import { WAIT_MS } from "../until.ts";

export interface Port {
  readonly url: string;
  /** A protected port needs these. Its certificate has to have the name `servername`. */
  readonly access?: { readonly ca: string; readonly servername: string; readonly token: string };
}

/**
 * Posts a body as JSON, or gets the path if there is none. Each request has a new connection, so
 * a Service chooses a pod for each.
 *
 * @throws Error unless the request succeeds
 */
export async function ask<T>(
  { url, access }: Port,
  path: string,
  body?: unknown,
  idempotencyKey?: string,
): Promise<T> {
  const headers = {
    ...(body !== undefined && { "content-type": "application/json" }),
    ...(access && { authorization: `Bearer ${access.token}` }),
    ...(idempotencyKey && { "idempotency-key": idempotencyKey }),
  };
  const method = body === undefined ? "GET" : "POST";
  const options = { method, headers, agent: false, signal: AbortSignal.timeout(WAIT_MS) };
  const request = access
    ? https.request(url + path, { ...options, ca: access.ca, servername: access.servername })
    : http.request(url + path, options);
  // After the head, the response reports a broken connection too.
  request.on("error", () => {}).end(JSON.stringify(body));
  const [response] = await once(request, "response");
  const answer = await text(response);
  if (response.statusCode >= 300) throw new Error(`status ${response.statusCode}: ${answer}`);
  return JSON.parse(answer);
}
