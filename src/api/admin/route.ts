import type { z } from "zod";
import type { Access, Operation, Subject } from "#base/operation";
import type { ConnectionFacts } from "#platform/listener/connection-facts";
import type { AuditEnd } from "#security/audit/audit-log";
import type { AuditFacts } from "#security/audit/facts";
import type { Credentials, Proven } from "#security/auth/identity";
import type { AdminServices, AllServices } from "./admin-services.ts";
import type { BodySize } from "./body-size.ts";

/** Methods of admin routes. HEAD is served wherever GET is. */
export type RouteMethod = "GET" | "POST" | "PUT" | "PATCH" | "DELETE";

/** Admin API version of the path prefix; without one, the newest. */
export type ApiVersion = 2 | 3 | 4 | 5;

/** What a route's handler gets: validated, with defaults applied. */
export interface RouteRequest<Query, Body> {
  /** Decoded path parameters; routes that take ids parse them. */
  readonly params: Readonly<Record<string, string>>;
  readonly query: Query;
  readonly body: Body;
  readonly apiVersion: ApiVersion;
  /** First `accept` header, if there is one. */
  readonly accept: string | undefined;
  /** The id of the last event that the client received before its stream was cut. */
  readonly lastEventId: string | undefined;
  /** The ETags of the answers that the client has. */
  readonly ifNoneMatch: string | undefined;
  readonly userAgent: string | undefined;
  /** The headers that identify the client. The authorizer has checked them already. */
  readonly credentials: Credentials["headers"];
  readonly identity: Proven;
  /** The port of the connection, and the client's address. */
  readonly connection: ConnectionFacts;
  /** Aborted when the client leaves before the answer has begun. */
  readonly signal: AbortSignal;
}

export interface RouteReply {
  readonly status: number;
  /** Encoded as JSON; undefined sends no body. */
  readonly json?: unknown;
  /** A complete body of whatever type, instead of `json`. */
  readonly bytes?: Uint8Array;
  /** An encoded body that is sent as it comes, instead of `json`. */
  readonly stream?: ReplyStream;
  readonly headers?: Readonly<Record<string, string>>;
  /** What the browser has to keep. */
  readonly cookies?: readonly string[];
  /** For the audit log, what only the handler knows: who has signed in, or why nobody has. */
  readonly recorded?: Pick<AuditEnd, "identity" | "error"> & { readonly facts?: AuditFacts };
}

/**
 * What the audit log says of a request, besides who has sent it and how it ended. The target of an
 * entry always begins with the parameters of the path.
 *
 * - `"path"`: no more than that.
 * - A function: the facts that it picks, before the handler runs.
 * - `"nothing"`: no entry unless the request is refused. Only for routes that show no payloads and
 *   change nothing.
 * - `"identity"`: the same, and an entry if the reply names who has signed in or out.
 */
type Records<Needs extends Access, Request, Services> = Needs extends "read"
  ? "nothing" | "identity"
  : "path" | ((request: Request, services: Services) => AuditFacts | Promise<AuditFacts>);

type SizeFor<Needs extends Access> = Needs extends "change" ? BodySize : "small" | "text";

/** The member that asks a route for its dry run. */
interface DryRun {
  readonly in: "body" | "query";
  readonly as: "dry_run" | "isDryRun";
}

/** A body that is produced while it is sent. */
export interface ReplyStream {
  readonly contentType: string;
  readonly chunks: AsyncIterable<Uint8Array>;
  /** The whole body, if it is ready. The server then sends it at once. */
  readonly whole?: Uint8Array;
  /** Frees the memory of a chunk that has been sent. */
  readonly release?: (chunk: Uint8Array) => void;
}

/** A route as data: routing, validation and the API description come from it. */
export interface Route<Services = AllServices> {
  readonly method: RouteMethod;
  /** With `{name}` for parameters, each a whole segment. */
  readonly path: string;
  /** The last parameter takes all segments that are left. */
  readonly takesRest?: boolean;
  readonly operation: Operation;
  readonly tag: string;
  readonly query: z.ZodType | undefined;
  readonly body: z.ZodType | undefined;
  readonly keeps: readonly string[] | undefined;
  readonly takes: "json" | "bytes";
  readonly bodySize: BodySize;
  readonly dryRun: DryRun | undefined;
  readonly records: Records<Access, RouteRequest<unknown, unknown>, Services>;
  readonly refusesBodyIn: "json" | "text";
  readonly replies: Readonly<Record<number, string>>;
  readonly errors: readonly number[];
  readonly handle: (
    request: RouteRequest<unknown, unknown>,
    services: Services,
  ) => RouteReply | Promise<RouteReply>;
}

/** A route before its types are erased. */
export interface RouteDefinition<
  Query extends z.ZodType,
  Body extends z.ZodType,
  Takes extends "json" | "bytes",
  Needs extends Access,
  Services,
> {
  readonly method: RouteMethod;
  readonly path: string;
  readonly takesRest?: boolean;
  readonly operationId: string;
  readonly access: Needs;
  readonly subject: Subject;
  readonly withholdsPayloads?: true;
  readonly keepsLimits?: boolean;
  readonly summary: string;
  readonly tag: string;
  readonly query?: Query;
  readonly body?: Body;
  /** Where a payload is in the body, which stays `JsonText`: a path as of `parseJsonAround`. */
  readonly keeps?: readonly string[];
  /** `bytes`: the body as it comes, of whatever type; without `body`. */
  readonly takes?: Takes;
  /** `small` if left out. Routes that readers or strangers may use parse no large structures. */
  readonly bodySize?: SizeFor<NoInfer<Needs>>;
  /** A request that asks for a dry run in any other way, or of a route without one, is refused. */
  readonly dryRun?: DryRun | undefined;
  readonly records: Records<
    NoInfer<Needs>,
    RouteRequest<z.output<Query>, z.output<Body>>,
    Services
  >;
  /** How a body is refused that does not fit `body`; as the original does it for the route. */
  readonly refusesBodyIn?: "json" | "text";
  readonly replies: Readonly<Record<number, string>>;
  /** Statuses of its errors, for the description. */
  readonly errors?: readonly number[];
  readonly handle: (
    request: RouteRequest<z.output<Query>, Takes extends "bytes" ? Uint8Array : z.output<Body>>,
    services: Services,
  ) => RouteReply | Promise<RouteReply>;
}

/** Declares a route that uses the common services. */
export const route = routeWith<AdminServices>();

/**
 * Returns the `route` function of a feature. Its routes can use only these services, which the
 * feature returns as `routeServices` (`src/node/feature.ts`).
 */
export function routeWith<Services>() {
  return <
    Query extends z.ZodType,
    Body extends z.ZodType,
    Needs extends Access,
    Takes extends "json" | "bytes" = "json",
  >({
    operationId: name,
    access,
    subject,
    summary: text,
    withholdsPayloads,
    keepsLimits,
    ...definition
  }: RouteDefinition<Query, Body, Takes, Needs, Services>): Route<Services> => ({
    ...definition,
    operation: { port: "admin", name, access, subject, text, withholdsPayloads, keepsLimits },
    query: definition.query,
    body: definition.body,
    keeps: definition.keeps,
    takes: definition.takes ?? "json",
    bodySize: definition.bodySize ?? "small",
    dryRun: definition.dryRun,
    records: definition.records as Route<Services>["records"],
    refusesBodyIn: definition.refusesBodyIn ?? "text",
    errors: definition.errors ?? [],
    // The server validates with `query` and `body` before it calls, so that the types hold.
    handle: definition.handle as Route<Services>["handle"],
  });
}
