/** Reads a JSON-RPC message, and answers it in the client's revision of the protocol. */
import {
  classifyInboundRequest,
  INVALID_PARAMS,
  INVALID_REQUEST,
  isJSONRPCRequest,
  type JSONRPCRequest,
  METHOD_NOT_FOUND,
  PARSE_ERROR,
  SERVER_INFO_META_KEY,
  specTypeSchemas,
} from "@modelcontextprotocol/server";
import { errorMessage } from "#base/error-message";
import { printJson } from "#base/json-text";
import { shortenText } from "#core/model/encoding/shorten-text";
import { isDeeperThan } from "#core/model/index";
import type { IngressResponse } from "#platform/listener/server-exchange";
import { VERSION } from "#platform/version";
import { findHeader } from "#runtime/submit/header-fields";
import type { IngressError } from "#runtime/submit/ingress-error";
import { matchesContentType } from "#runtime/submit/input-rules";
import { emptyResponse } from "../http/responses.ts";
import { callTool } from "./call-tool.ts";
import { listTools, type McpRequest } from "./tool-list.ts";

/** The revision without a handshake, in which each request states the revision. */
const STATELESS = "2026-07-28";
/** The revisions that begin with `initialize`, the newest first. */
const WITH_HANDSHAKE = ["2025-11-25", "2025-06-18", "2025-03-26"];
const REVISIONS = [STATELESS, ...WITH_HANDSHAKE];
const [REFUSED, HEADER_MISMATCH, UNSUPPORTED_REVISION] = [-32_000, -32_020, -32_022];
/** The schemas of the protocol, and the key of a repeated call, read values recursively. */
const DEPTH_MAX = 100;
const ERROR_LENGTH_MAX = 1_000;
const SERVER = { name: "stet", version: VERSION };
const CAPABILITIES = { tools: {} };
/** A registration changes the list at any time, and each token has its own. */
const UNCACHED = { ttlMs: 0, cacheScope: "private" };
const JSON_TYPE = "application/json";
const utf8 = new TextDecoder("utf-8", { fatal: true });

/** An error of JSON-RPC, with the HTTP status of its response. */
class RpcError extends Error {
  override readonly name = "RpcError";
  readonly code: number;
  readonly status: number;
  readonly data: unknown;

  constructor(code: number, message: string, status = 400, data?: unknown) {
    super(shortenText(message, ERROR_LENGTH_MAX));
    [this.code, this.status, this.data] = [code, status, data];
  }
}

export async function answerMessage(asked: McpRequest): Promise<IngressResponse> {
  const { headers } = asked.request.exchange;
  let id: JSONRPCRequest["id"] | null = null;
  try {
    const message = parseMessage(asked.body, headers);
    const request = isJSONRPCRequest(message) ? message : undefined;
    id = request?.id ?? null;
    const isStateless = readRevision(message, headers) === STATELESS;
    // A notification has no effect. Clients send `notifications/cancelled` at their timeout.
    if (request === undefined) return emptyResponse(202);
    if (isStateless) requireHeaders(request, headers);
    const { result, headers: own = [] } = await answerMethod(request, isStateless, asked);
    const more = isStateless && {
      resultType: "complete",
      _meta: { [SERVER_INFO_META_KEY]: SERVER },
    };
    return rpcResponse(200, own, { id, result: { ...result, ...more } });
  } catch (error) {
    if (!(error instanceof RpcError)) throw error;
    const { code, message, data } = error;
    return rpcResponse(error.status, [], { id, error: { code, message, data } });
  }
}

/** Builds the response to a request that is refused before its message is read. */
export function refusalResponse(error: IngressError, headers: readonly string[]): IngressResponse {
  const own = { code: REFUSED, message: error.message, data: { code: error.code } };
  return rpcResponse(error.status, headers, { id: null, error: own });
}

function rpcResponse(status: number, headers: readonly string[], fields: object): IngressResponse {
  const body = Buffer.from(printJson({ jsonrpc: "2.0", ...fields }));
  return { status, headers: ["content-type", JSON_TYPE, ...headers], body };
}

function parseMessage(body: Uint8Array, headers: readonly string[]): unknown {
  if (!matchesContentType(findHeader(headers, "content-type") ?? "", JSON_TYPE)) {
    throw new RpcError(REFUSED, `The content type has to be ${JSON_TYPE}`, 415);
  }
  let message: unknown;
  try {
    message = JSON.parse(utf8.decode(body));
  } catch (error) {
    throw new RpcError(PARSE_ERROR, `The body is not JSON: ${errorMessage(error)}`);
  }
  // The calls of a batch would count as one request against every rate.
  if (Array.isArray(message)) {
    throw new RpcError(INVALID_REQUEST, "Stet takes no batches. Send each message by itself");
  }
  if (!isDeeperThan(message, DEPTH_MAX)) return message;
  throw new RpcError(INVALID_REQUEST, `The message is nested deeper than ${DEPTH_MAX} levels`);
}

/** Checks the shape of a message, and returns the revision that it or its headers state. */
function readRevision(body: unknown, headers: readonly string[]): string | undefined {
  const [stated, method] = ["mcp-protocol-version", "mcp-method"].map((name) =>
    findHeader(headers, name),
  );
  const found = classifyInboundRequest({
    httpMethod: "POST",
    body,
    ...(stated !== undefined && { protocolVersionHeader: stated }),
    ...(method !== undefined && { mcpMethodHeader: method }),
  });
  // An `initialize` may propose any revision, and gets one of ours in return.
  if (found.kind === "legacy" && found.reason === "initialize") return undefined;
  const requested = found.kind === "modern" ? found.classification.revision : stated;
  const isMismatch = found.kind === "reject" && found.code === HEADER_MISMATCH;
  if (requested !== undefined && !REVISIONS.includes(requested) && !isMismatch) {
    const text = `Unsupported protocol version. Stet speaks ${REVISIONS.join(", ")}`;
    throw new RpcError(UNSUPPORTED_REVISION, text, 400, { supported: REVISIONS, requested });
  }
  if (found.kind !== "reject") return requested;
  throw new RpcError(found.code, found.message, found.httpStatus, found.data);
}

/** Proxies decide by these headers, so they have to agree with the body. */
function requireHeaders({ method, params }: JSONRPCRequest, headers: readonly string[]): void {
  const expected = { "MCP-Protocol-Version": STATELESS, "Mcp-Method": method };
  const name = method === "tools/call" ? params?.["name"] : undefined;
  const all = typeof name === "string" ? { ...expected, "Mcp-Name": name } : expected;
  for (const [header, value] of Object.entries(all)) {
    const given = findHeader(headers, header.toLowerCase());
    if (given === value || given === `=?base64?${Buffer.from(value).toString("base64")}?=`)
      continue;
    const problem = given === undefined ? "is missing" : `is '${given}'`;
    throw new RpcError(HEADER_MISMATCH, `The header ${header} ${problem}; the body has '${value}'`);
  }
}

async function answerMethod(
  { method, params = {} }: JSONRPCRequest,
  isStateless: boolean,
  asked: McpRequest,
): Promise<{ readonly result: object; readonly headers?: readonly string[] }> {
  if (method === "tools/call") {
    const call = requireValid(specTypeSchemas.CallToolRequestParams["~standard"].validate(params));
    const answer = await callTool(call, asked);
    if (answer !== undefined) return answer;
    const advice = "tools/list has those that this client may call at this address";
    throw new RpcError(INVALID_PARAMS, `Unknown tool '${call.name}': ${advice}`, 200);
  }
  if (method === "tools/list") {
    if (params["cursor"] !== undefined && params["cursor"] !== null) {
      throw new RpcError(INVALID_PARAMS, "The list has only one page. Leave out the cursor", 200);
    }
    return { result: { tools: listTools(asked), ...(isStateless && UNCACHED) } };
  }
  if (isStateless && method === "server/discover") {
    return { result: { supportedVersions: REVISIONS, capabilities: CAPABILITIES, ...UNCACHED } };
  }
  if (!isStateless && method === "ping") return { result: {} };
  if (!isStateless && method === "initialize") {
    const own = requireValid(specTypeSchemas.InitializeRequestParams["~standard"].validate(params));
    const known = WITH_HANDSHAKE.find((revision) => revision === own.protocolVersion);
    const protocolVersion = known ?? WITH_HANDSHAKE[0];
    return { result: { protocolVersion, capabilities: CAPABILITIES, serverInfo: SERVER } };
  }
  // A client with a handshake takes the status 404 for the end of its session.
  const text = `Unknown method '${method}': Stet offers only tools`;
  throw new RpcError(METHOD_NOT_FOUND, text, isStateless ? 404 : 200);
}

type Issue = { readonly message: string; readonly path?: readonly unknown[] | undefined };

function requireValid<T>(
  checked:
    | { readonly value: T; readonly issues?: undefined }
    | { readonly issues: readonly Issue[] },
): T {
  if (checked.issues === undefined) return checked.value;
  const [{ message, path = [] } = { message: "" }] = checked.issues;
  throw new RpcError(INVALID_PARAMS, `${["params", ...path].join(".")} is wrong: ${message}`, 200);
}
