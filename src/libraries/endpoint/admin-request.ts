/** Sends one request to the admin API, directly or through an HTTP proxy. */

import type { ProxyRules } from "#platform/outbound/index";
import {
  createTransport,
  deploymentPath,
  deploymentTargetOf,
  fetchWholeResponse,
} from "#runtime/invoker/index";

export interface AdminOptions {
  /** URL of the admin API. */
  readonly admin: string;
  /** The bearer token, if the admin API requires one. */
  readonly token?: string | undefined;
  /** The rules that select a proxy for the admin API. Without them, the connection is direct. */
  readonly proxies?: ProxyRules | undefined;
  readonly signal: AbortSignal;
}

export type AdminFailure =
  /** The admin API has refused the request, and a retry would get the same response. */
  | {
      readonly kind: "refused";
      readonly reason: string;
      readonly status?: number;
      readonly code?: string | undefined;
    }
  | { readonly kind: "failed"; readonly reason: string }
  | { readonly kind: "unreachable"; readonly reason: string };

interface AdminRequest<Body> {
  readonly path: string;
  /** The request's body. If it is given, the request is a POST. */
  readonly json?: object;
  /** The name of an array that the response must have. Otherwise the server is not an admin API. */
  readonly list: keyof Body & string;
}

interface RawRequest {
  readonly method: "GET" | "POST";
  readonly headers: Readonly<Record<string, string>>;
  readonly body?: string;
}

const ERROR_HEADER = "stet-error";
const FIRST_SERVER_ERROR = 500;
/** The timeout of a request through a proxy. It includes the node's discovery of the handlers. */
const ANSWER_MS_MAX = 60_000;
const ANSWER_BYTES_MAX = 64 * 1024 * 1024;

export async function requestAdmin<Body>(
  { admin, token, proxies, signal }: AdminOptions,
  { path, json, list }: AdminRequest<Body>,
): Promise<
  AdminFailure | { readonly kind: "answered"; readonly status: number; readonly body: Body }
> {
  const headers = authorizationOf(token);
  const request: RawRequest =
    json === undefined
      ? { method: "GET", headers }
      : {
          method: "POST",
          headers: { "content-type": "application/json", ...headers },
          body: JSON.stringify(json),
        };
  let response: Response;
  try {
    const isProxied = proxies?.proxyFor(deploymentTargetOf(admin)) !== undefined;
    response = isProxied
      ? await fetchThroughProxy(admin, { ...request, path }, proxies)
      : await fetch(`${admin}${path}`, { ...request, signal });
  } catch (error) {
    const { cause, message } = error as Error;
    return { kind: "unreachable", reason: cause instanceof Error ? cause.message : message };
  }
  const { status } = response;
  const text = await response.text().catch(() => "");
  const body = parseObject(text) as Body & { message?: string };
  if (response.ok) {
    if (Array.isArray(body[list])) return { kind: "answered", status, body };
    const reason = `something answers with ${status}, but not as an admin API`;
    return { kind: "unreachable", reason };
  }
  const code = response.headers.get(ERROR_HEADER) ?? undefined;
  // A node refuses an invalid body in plain text. A proxy's error page is not worth printing.
  const reason = body.message ?? (code && text ? text : `${status} ${response.statusText}`);
  if (status >= FIRST_SERVER_ERROR) return { kind: "failed", reason };
  return { kind: "refused", reason, status, code };
}

export function authorizationOf(token: string | undefined): Record<string, string> {
  return token === undefined ? {} : { authorization: `Bearer ${token}` };
}

function parseObject(text: string): object {
  try {
    return Object(JSON.parse(text));
  } catch {
    return {};
  }
}

/**
 * Sends a request through an HTTP proxy.
 *
 * @throws Error also if the proxy itself responds, since it may refuse all connections to this port
 */
async function fetchThroughProxy(
  admin: string,
  request: RawRequest & { readonly path: string },
  proxies: ProxyRules,
): Promise<Response> {
  const transport = createTransport({ uri: admin, protocol: "http1" }, { proxies });
  try {
    const { status, headers, body } = await fetchWholeResponse(transport, {
      method: request.method,
      path: deploymentPath(admin, request.path),
      headers: Object.entries(request.headers),
      ...(request.body !== undefined && { body: Buffer.from(request.body) }),
      timeoutMs: ANSWER_MS_MAX,
      bodyBytesMax: ANSWER_BYTES_MAX,
    });
    const isJson = headers.get("content-type")?.startsWith("application/json") === true;
    if (!isJson && !headers.has(ERROR_HEADER)) {
      throw new Error(`the HTTP proxy answers with status ${status}`);
    }
    return new Response(Buffer.from(body), { status, headers: [...headers] });
  } finally {
    void transport.close();
  }
}
