import type { IncomingHttpHeaders } from "node:http";
import type { Secret } from "#base/secret";
import type { Role } from "#core/model/role-names";
import type { ConnectionFacts } from "#platform/listener/connection-facts";
import type { Grant } from "#security/permissions/grants";
import type { TokenRestrictions } from "#security/permissions/limits";
import type { Rate } from "#security/permissions/rate";

/** What says who asks. */
export interface Credentials {
  readonly headers: Pick<IncomingHttpHeaders, "authorization" | "cookie">;
  readonly connection: ConnectionFacts;
  /** For the audit log: what the request is about, such as the id of an invocation, and its id. */
  readonly target?: string | undefined;
  readonly requestId?: string | undefined;
}

/** Who asks, and what they may do. */
export interface Identity {
  /** Names them in the log: the name of a token, for example. */
  readonly name: string;
  /** How they have proved it; `open`: nothing was asked, since the cluster has no tokens. */
  readonly proof: "token" | "provider" | "certificate" | "socket" | "open";
  readonly roles: readonly Role[];
  /** What they see and change; undefined: everything that their roles allow. */
  readonly limits?: TokenRestrictions | undefined;
  /**
   * Further roles, each within limits. The authorizer makes `roles` and `limits` of them per
   * request.
   */
  readonly grants?: readonly Grant[] | undefined;
  /** Of a token; it replaces the usual rate of the port. */
  readonly rate?: Rate | undefined;
  /** The text in the headers that was accepted as proof. Handlers and journals never get it. */
  readonly secret?: Secret | undefined;
}

/** The end of a proof that has none, such as the Unix socket. */
export const NEVER_MS = Number.POSITIVE_INFINITY;

/**
 * An identity that an authenticator has checked. It names the secret that was accepted, unless the
 * connection is the proof.
 */
export type Proven = Identity & {
  /** When the proof ends, or `NEVER_MS`. Nothing that the identity signs lasts longer. */
  readonly expiresAtMs: number;
} & ({ readonly secret: Secret } | { readonly proof: "certificate" | "socket" | "open" });

/** One way to prove who asks. */
export interface Authenticator {
  /**
   * Who shows these credentials; undefined if they prove nothing in this way. A promise may reject
   * with a `ServerError` that says what is wrong with them: then nobody else is asked.
   */
  identify(credentials: Credentials): Proven | undefined | Promise<Proven | undefined>;
}
