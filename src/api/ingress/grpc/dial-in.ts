/**
 * Authenticates and identifies handler processes that dial in: they open the connection to Stet,
 * because no node can reach them.
 */
import { DIAL_IN_NAME_RULE, isDialInName } from "#core/model/index";
import { findHeader } from "#runtime/submit/header-fields";
import { IngressError, invalidArgument } from "#runtime/submit/ingress-error";
import type { DialInService, RouteEnvironment } from "../http/environment.ts";
import type { IngressRequest } from "../http/ingress-request.ts";
import type { GrpcFormat } from "./grpc-format.ts";

export const DIAL_IN_SERVICE = "stet.deployment.v1.DialIn";

const PATHS = `/${DIAL_IN_SERVICE}/`;

/** Returns whether a request path belongs to the service for handlers that dial in. */
export function isDialInPath(target: string): boolean {
  return target.startsWith(PATHS);
}

interface DialInCall {
  readonly format: GrpcFormat;
  readonly request: IngressRequest;
  readonly environment: RouteEnvironment;
}

/**
 * Checks that the client may dial in, and returns the service that accepts it.
 *
 * @throws IngressError if it may not dial in
 */
export function authorizeDialIn({ request, format, environment }: DialInCall): DialInService {
  const { headers, connection } = request.exchange;
  const { dialIns } = environment;
  if (dialIns === undefined) {
    throw new IngressError("FEATURE_DISABLED", "handlers may not dial in; see docs/connect.md");
  }
  if (format.isWeb) throw new IngressError("NOT_SUPPORTED", "handlers dial in with gRPC itself");
  // Refuse browsers, which send `origin`. Otherwise a web page in a browser that can reach a node
  // could dial in and receive calls.
  if (findHeader(headers, "origin") !== undefined) {
    throw new IngressError("UNAUTHENTICATED", "browsers may not dial in");
  }
  if (request.pass !== undefined) return dialIns;
  const problem = dialIns.findProblem(findHeader(headers, "stet-secret"), connection);
  if (problem !== undefined) throw new IngressError("UNAUTHENTICATED", problem);
  return dialIns;
}

/**
 * Identifies the handler process that dials in.
 * @throws IngressError if its name is not valid
 */
export function dialInIdentityOf({ exchange }: IngressRequest): {
  readonly name: string;
  readonly process: string;
  readonly stream: string | undefined;
} {
  const name = findHeader(exchange.headers, "stet-name") ?? "";
  const process = findHeader(exchange.headers, "stet-process") ?? "";
  const stream = findHeader(exchange.headers, "stet-stream");
  if (isDialInName(name)) return { name, process, stream };
  throw invalidArgument(`'${name}' is no name: ${DIAL_IN_NAME_RULE}`);
}

/**
 * A handler process that dials in may send its response in numbered pieces, one request each. Reads
 * the piece's number and its stream id from the headers.
 */
export function readResponsePieceHeaders({ exchange }: IngressRequest): {
  readonly stream: string;
  readonly number: number;
} {
  const stream = findHeader(exchange.headers, "stet-stream") ?? "";
  return { stream, number: Number(findHeader(exchange.headers, "stet-piece")) };
}

/**
 * Returns the response headers that tell a handler process that dials in this node's id and
 * capabilities. Behind a load balancer, the process cannot otherwise learn them.
 */
export function dialInHeaders({ request, environment }: DialInCall): readonly string[] {
  const isDialIn = request.segments[0] === DIAL_IN_SERVICE;
  const nodeId = environment.dialIns?.nodeId;
  return isDialIn && nodeId !== undefined
    ? ["stet-node", String(nodeId), "stet-takes-pieces", "1"]
    : [];
}
