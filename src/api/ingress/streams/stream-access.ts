/** Authorizes requests for streams, by a signed token or by a caller's token. */
import type { Operation } from "#base/operation";
import { ServerError } from "#core/errors/index";
import type { StreamAddress } from "#core/model/index";
import type { ServerExchange } from "#platform/listener/server-exchange";
import { findHeader } from "#runtime/submit/header-fields";
import { IngressError } from "#runtime/submit/ingress-error";
import type { Identity } from "#security/auth/identity";
import { STREAM_OPERATIONS } from "#security/permissions/ingress-operations";
import { seesStream } from "#security/permissions/stream-visibility";
import {
  allowedScopes,
  describeRestrictionRefusal,
} from "#security/permissions/token-restrictions";
import { SIGNED_TOKEN_PREFIX, type SignedGrant } from "#security/signing/grant";
import { admitRequest, auditOutcomeOf, credentialsOf } from "../admit-request.ts";
import type { RouteEnvironment, RouteResponseOrPromise } from "../http/environment.ts";
import type { IngressRequest } from "../http/ingress-request.ts";
import type { PortReaderQuotas } from "./port-shares.ts";
import type { StreamReader } from "./reader.ts";
import type { FairShareOwner } from "./shares.ts";
import type { IngressStreamOptions } from "./stream-options.ts";
import { findUniqueQueryParameter, type StreamTarget } from "./stream-target.ts";

/** A request for a stream. */
export interface ParsedStreamRequest {
  readonly exchange: ServerExchange;
  readonly port: PortReaderQuotas;
  readonly target: StreamTarget;
  readonly operation: Operation;
  /**
   * The reader that a read request has opened. It is ended when the request ends, for any reason.
   */
  reader: StreamReader | undefined;
}

/**
 * The credentials that authorized a request: a signed token or a caller's token. An open port needs
 * neither.
 */
export interface StreamCredentials {
  readonly grant?: SignedGrant;
  readonly caller?: Identity | undefined;
  /**
   * True for a restricted token and for an end user. They name the stream themselves, so its links
   * may be meant for somebody else.
   */
  readonly hidesTokens?: boolean;
  /** Whether the token of a caller is still valid. */
  readonly isStillValid?: () => Promise<boolean>;
}

type Answer = (pass: StreamCredentials) => RouteResponseOrPromise;

/** The identity of a signed token's holder in the audit log. No API token can have this name. */
const HOLDER: Identity = { name: "a signed token", proof: "token", roles: [] };
const BEARER = /^bearer +/i;

export class StreamAuthorizer {
  readonly #options: IngressStreamOptions;
  readonly #environment: RouteEnvironment;

  constructor(options: IngressStreamOptions, environment: RouteEnvironment) {
    this.#options = options;
    this.#environment = environment;
  }

  /**
   * Authorizes a stream request by its signed token or API token, and then runs `answer`.
   *
   * @throws IngressError also as a rejection
   */
  admit(streamRequest: ParsedStreamRequest, answer: Answer): RouteResponseOrPromise {
    const token = findSignedToken(streamRequest);
    if (token === undefined) {
      return this.#requiresToken(streamRequest)
        ? this.#admitCaller(streamRequest, answer)
        : answer({});
    }
    const grant = this.#verify(streamRequest, token);
    if (!(grant instanceof Promise)) return this.#admitHolder(streamRequest, grant, answer);
    return grant.then((known) => this.#admitHolder(streamRequest, known, answer));
  }

  #requiresToken({ exchange }: ParsedStreamRequest): boolean {
    return this.#environment.authorizer !== undefined || exchange.connection.port === "streams";
  }

  #verify(streamRequest: ParsedStreamRequest, token: string): SignedGrant | Promise<SignedGrant> {
    const refuse = (error: unknown): never => {
      if (!(error instanceof ServerError) || error.code !== "SIGNED_TOKEN_INVALID") throw error;
      const challenge = ["www-authenticate", "Bearer"];
      throw this.#auditRefusal(
        streamRequest,
        undefined,
        new IngressError(error.code, error.message, challenge),
      );
    };
    try {
      const grant = this.#options.signingKeys.verify(token);
      return grant instanceof Promise ? grant.catch(refuse) : grant;
    } catch (error) {
      return refuse(error);
    }
  }

  #admitHolder(
    streamRequest: ParsedStreamRequest,
    grant: SignedGrant,
    answer: Answer,
  ): RouteResponseOrPromise {
    const { exchange, target, operation } = streamRequest;
    if (grant.kind === "end-user") {
      if (findHeader(exchange.headers, "authorization"))
        return this.#admitCaller(streamRequest, answer);
      const text =
        "An end user's token goes in the header authorization. For a URL, share the stream";
      throw new IngressError("UNAUTHENTICATED", text, ["www-authenticate", "Bearer"]);
    }
    const problem = findGrantProblem(grant, streamRequest);
    if (problem !== undefined) {
      throw this.#auditRefusal(
        streamRequest,
        HOLDER,
        new IngressError("ROLE_INSUFFICIENT", problem),
      );
    }
    const { audit } = this.#environment;
    if (audit === undefined || !this.#requiresToken(streamRequest)) return answer({ grant });
    const address = exchange.connection.remoteAddress;
    const event = { operation, identity: HOLDER, target: target.path, address };
    return audit.record(event, () => answer({ grant }), auditOutcomeOf);
  }

  #admitCaller(
    { exchange, target, operation }: ParsedStreamRequest,
    answer: Answer,
  ): RouteResponseOrPromise {
    const { authorizer } = this.#options;
    const { path, address } = target;
    const request: IngressRequest = {
      path,
      query: undefined,
      segments: [],
      exchange,
      operation,
      pass: undefined,
      call: undefined,
    };
    const isStillValid = async () =>
      (await authorizer.peek(operation, credentialsOf(exchange, operation))) !== undefined;
    return admitRequest(request, authorizer, this.#environment, {
      operation,
      answer({ limits, endUser, onOutside }) {
        if (limits === undefined || seesStream(limits, address)) {
          const hidesTokens = (limits ?? endUser) !== undefined;
          return answer({ isStillValid, caller: request.pass?.identity, hidesTokens });
        }
        onOutside?.();
        throw new IngressError("ROLE_INSUFFICIENT", describeRestrictionRefusal(limits));
      },
    });
  }

  /** Records a refusal in the audit log, and returns the error. */
  #auditRefusal(
    streamRequest: ParsedStreamRequest,
    identity: Identity | undefined,
    error: IngressError,
  ): IngressError {
    const { exchange, target, operation } = streamRequest;
    const credentials = { headers: {}, connection: exchange.connection, target: target.path };
    this.#options.authorizer.reportRefusal({ operation, credentials, identity, code: error.code });
    return error;
  }
}

/**
 * Returns the tenant and token holder to which a stream reader is charged for fair sharing. All
 * signed tokens for one stream or prefix count as one holder, since handlers can sign any number of
 * them.
 */
export function fairShareOwnerOf(
  { address }: StreamTarget,
  { grant, caller }: StreamCredentials,
): FairShareOwner {
  if (caller === undefined) {
    const { name } = grant !== undefined && "name" in grant ? grant : address;
    return { tenant: `@${address.scope ?? ""}`, holder: `/${name}` };
  }
  // A token with access to several scopes counts as a tenant of its own. Otherwise it could claim a
  // fair share in each scope.
  const holder = `${caller.proof} ${caller.name}`;
  const scopes = allowedScopes(caller.limits);
  return { tenant: scopes?.length === 1 ? `@${scopes[0]}` : holder, holder };
}

/**
 * Returns the request's signed token, if any. A token in the query is always treated as signed,
 * because API tokens do not belong in URLs.
 */
function findSignedToken({ exchange, target }: ParsedStreamRequest): string | undefined {
  const inQuery = findUniqueQueryParameter(target.query, "token");
  if (inQuery !== undefined) return inQuery;
  const token = findHeader(exchange.headers, "authorization")?.replace(BEARER, "");
  return token?.startsWith(SIGNED_TOKEN_PREFIX) ? token : undefined;
}

function findGrantProblem(
  grant: SignedGrant,
  streamRequest: ParsedStreamRequest,
): string | undefined {
  const { method } = streamRequest.exchange;
  if (!covers(grant, streamRequest.target.address)) return "The token is not for this stream";
  switch (grant.kind) {
    case "read":
      return streamRequest.operation === STREAM_OPERATIONS.read
        ? undefined
        : "The token can only read";
    case "append":
      return method === "DELETE" ? "The token cannot delete a stream" : undefined;
    case "writer":
      return method === "POST" ? undefined : "The path of a writer only takes a POST";
    default:
      return method === "POST" || method === "HEAD" ? undefined : "A draft can only append";
  }
}

function covers(grant: SignedGrant, { scope, name }: StreamAddress): boolean {
  switch (grant.kind) {
    case "read":
    case "append":
      return (
        grant.scope === scope &&
        (grant.isPrefix ? name.startsWith(grant.name) : grant.name === name)
      );
    case "writer":
    case "draft":
      return grant.scope === scope && grant.name === name;
    default:
      return false;
  }
}
