import type { z } from "zod";
import type { Operation, OperationAccess, OperationSubject } from "#base/operation";
import type { ConnectionInfo } from "#platform/listener/connection-info";
import type { AuditFields } from "#security/audit/audit-fields";
import type { AuditResponseInfo } from "#security/audit/audit-log";
import type { RequestCredentials, VerifiedIdentity } from "#security/auth/identity";
import type { AdminServices, AllAdminServices } from "./admin-services.ts";
import type { BodySizeClass } from "./body-size.ts";

/** Methods of admin routes. HEAD is served wherever GET is. */
export type RouteMethod = "GET" | "POST" | "PUT" | "PATCH" | "DELETE";

/** The admin API version in the path prefix. A path without a prefix uses the newest version. */
export type ApiVersion = 2 | 3 | 4 | 5;

/** The request that a route's handler receives, validated and with defaults applied. */
export interface RouteRequest<Query, Body> {
  /** Decoded path parameters; routes that take ids parse them. */
  readonly params: Readonly<Record<string, string>>;
  readonly query: Query;
  readonly body: Body;
  readonly apiVersion: ApiVersion;
  /** The request's `accept` header, if there is one. */
  readonly accept: string | undefined;
  /** The id of the last event that the client received before its stream was cut. */
  readonly lastEventId: string | undefined;
  /** The ETags of the responses that the client has cached. */
  readonly ifNoneMatch: string | undefined;
  readonly userAgent: string | undefined;
  /** The headers that identify the client. The authorizer has checked them already. */
  readonly credentials: RequestCredentials["headers"];
  readonly identity: VerifiedIdentity;
  /** The port of the connection, and the client's address. */
  readonly connection: ConnectionInfo;
  /** The id of the request in the audit log, for a handler that records an entry of its own. */
  readonly requestId?: string | undefined;
  /**
   * Aborted when the response closes: early if the client disconnects, and otherwise after the
   * response has been sent.
   */
  readonly signal: AbortSignal;
}

export interface RouteReply {
  readonly status: number;
  /** Encoded as JSON; undefined sends no body. */
  readonly json?: unknown;
  /** A complete body of any content type, instead of `json`. */
  readonly bytes?: Uint8Array;
  /** An encoded body that is streamed, instead of `json`. */
  readonly stream?: ReplyStream;
  readonly headers?: Readonly<Record<string, string>>;
  /** Values for `set-cookie` headers. */
  readonly cookies?: readonly string[];
  /**
   * Audit details that only the handler has, such as the identity that signed in, or the reason why
   * a sign-in failed.
   */
  readonly recorded?: Pick<AuditResponseInfo, "identity" | "error"> & {
    readonly details?: AuditFields;
  };
}

/**
 * Selects what the audit log records about a request, besides its sender and outcome. The target of
 * an entry always begins with the path parameters.
 *
 * - `"path"`: only the path parameters.
 * - A function: the details that it returns. It runs before the handler.
 * - `"nothing"`: no entry unless the request is refused. Only for routes that show no payloads and
 *   change nothing.
 * - `"identity"`: like `"nothing"`, but with an entry if the reply names an identity that has
 *   signed in or out.
 */
type Records<Needs extends OperationAccess, Request, Services> = Needs extends "read"
  ? "nothing" | "identity"
  : "path" | ((request: Request, services: Services) => AuditFields | Promise<AuditFields>);

type SizeFor<Needs extends OperationAccess> = Needs extends "change"
  ? BodySizeClass
  : "small" | "text";

/** The body field or query parameter that selects a route's dry run. */
interface DryRun {
  readonly in: "body" | "query";
  readonly as: "dry_run" | "isDryRun";
}

/** A body that is produced while it is sent. */
export interface ReplyStream {
  readonly contentType: string;
  readonly chunks: AsyncIterable<Uint8Array>;
  /** The complete body, if it is already available. The server then sends it in one piece. */
  readonly whole?: Uint8Array;
  /** Frees the memory of a chunk that has been sent. */
  readonly release?: (chunk: Uint8Array) => void;
}

/**
 * A route's declaration, from which routing, validation and the OpenAPI description are derived.
 */
export interface Route<Services = AllAdminServices> {
  readonly method: RouteMethod;
  /** The path, with `{name}` for parameters. Each parameter is a whole segment. */
  readonly path: string;
  /** If true, the last parameter takes all remaining segments. */
  readonly takesRest?: boolean;
  readonly operation: Operation;
  readonly tag: string;
  readonly query: z.ZodType | undefined;
  readonly body: z.ZodType | undefined;
  readonly keeps: readonly string[] | undefined;
  readonly takes: "json" | "bytes";
  readonly bodySize: BodySizeClass;
  readonly dryRun: DryRun | undefined;
  readonly records: Records<OperationAccess, RouteRequest<unknown, unknown>, Services>;
  readonly refusesBodyIn: "json" | "text";
  readonly replies: Readonly<Record<number, string>>;
  readonly errors: readonly number[];
  readonly handle: (
    request: RouteRequest<unknown, unknown>,
    services: Services,
  ) => RouteReply | Promise<RouteReply>;
}

/**
 * A route with typed query and body, as a feature declares it. `createRouteBuilder` erases the
 * types.
 */
export interface RouteDefinition<
  Query extends z.ZodType,
  Body extends z.ZodType,
  Takes extends "json" | "bytes",
  Needs extends OperationAccess,
  Services,
> {
  readonly method: RouteMethod;
  readonly path: string;
  readonly takesRest?: boolean;
  readonly operationId: string;
  readonly access: Needs;
  readonly subject: OperationSubject;
  readonly withholdsPayloads?: true;
  readonly keepsLimits?: boolean;
  readonly summary: string;
  readonly tag: string;
  readonly query?: Query;
  readonly body?: Body;
  /**
   * The path of a user payload in the JSON body that is kept as raw text (`JsonText`) instead of
   * being parsed. See `parseJsonKeepingText` for the path's form.
   */
  readonly keeps?: readonly string[];
  /**
   * If set to `bytes`, the handler gets the raw request body of any content type, and the route
   * declares no `body` schema.
   */
  readonly takes?: Takes;
  /**
   * The size limit of the request body; defaults to `small`. Routes that read-only or
   * unauthenticated clients may use cannot accept large JSON structures.
   */
  readonly bodySize?: SizeFor<NoInfer<Needs>>;
  /**
   * The flag that selects a dry run. A request that spells the flag differently, or sends it to a
   * route without a dry run, is refused.
   */
  readonly dryRun?: DryRun | undefined;
  readonly records: Records<
    NoInfer<Needs>,
    RouteRequest<z.output<Query>, z.output<Body>>,
    Services
  >;
  /**
   * The format (JSON or plain text) of the error response for a request body that fails validation.
   * It follows Restate's behavior for the route.
   */
  readonly refusesBodyIn?: "json" | "text";
  readonly replies: Readonly<Record<number, string>>;
  /** The route's error statuses, for the OpenAPI description. */
  readonly errors?: readonly number[];
  readonly handle: (
    request: RouteRequest<z.output<Query>, Takes extends "bytes" ? Uint8Array : z.output<Body>>,
    services: Services,
  ) => RouteReply | Promise<RouteReply>;
}

/** Declares a route that uses the common services. */
export const route = createRouteBuilder<AdminServices>();

/**
 * Returns a function that declares routes for one feature. Their handlers can use only the
 * dependencies in `Services`, which the feature provides as `routeServices`
 * (`src/node/feature.ts`).
 */
export function createRouteBuilder<Services>() {
  return <
    Query extends z.ZodType,
    Body extends z.ZodType,
    Needs extends OperationAccess,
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
    // The cast is safe, because the server validates the request with `query` and `body` before it
    // calls the handler.
    handle: definition.handle as Route<Services>["handle"],
  });
}
