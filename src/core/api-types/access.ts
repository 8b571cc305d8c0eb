/** The replies of `/stet/access`: tokens, sign-in and certificates. */
import type { AccessRights, Role, TokenRestrictions } from "#core/model/security/role-names";

export interface TokenLimits extends TokenRestrictions {
  /** The request rate, such as `100/s`. */
  readonly rate?: string | undefined;
}

/** A token or a session, without its secret. */
export interface TokenReply extends AccessRights {
  readonly name: string;
  readonly limits?: TokenLimits | undefined;
  readonly created_at?: string | undefined;
  readonly expires_at?: string | undefined;
}

/** `GET /stet/access/tokens` */
export interface TokenList {
  readonly tokens: readonly TokenReply[];
  /** Missing if the node has no identity provider. */
  readonly sessions?: readonly TokenReply[] | undefined;
}

/** `POST /stet/access/tokens` */
export interface CreatedToken extends TokenReply {
  readonly token: string;
}

/** An identity provider at which people can sign in. */
export interface Provider {
  readonly name: string;
  /** The name that is shown to people. */
  readonly title: string;
}

/** `GET /stet/access/providers` */
export interface ProviderList {
  readonly providers: readonly Provider[];
}

/** `POST /stet/access/sign-in` */
export interface SignInStart {
  /** The provider's page to open in the browser. */
  readonly location: string;
  /** Identifies this sign-in at the callback. Browsers get it as a cookie too. */
  readonly attempt: string;
}

/** `POST /stet/access/device` */
export interface DeviceSignInStart {
  readonly device_code: string;
  readonly user_code: string;
  readonly address: string;
  /** The address with the user code in it, if the provider offers one. */
  readonly whole_address?: string | undefined;
  readonly interval_ms: number;
  readonly lifetime_ms: number;
}

/** `GET /stet/access/callback`, for programs. */
export interface SignedIn extends AccessRights {
  readonly name: string;
  readonly token: string;
  readonly expires_at: string;
}

/** `POST /stet/access/device/session`: the session, or the reason why there is none yet. */
export type DeviceSession = SignedIn | { readonly reason: string };

/** `PUT /stet/access/authority` */
export interface ReplacedAuthority {
  /** The path of the CA certificate on the node's machine. */
  readonly ca: string;
}

/** `POST /stet/access/authority` */
export interface CreatedAuthority {
  /** The path of the CA certificate; missing if the node's certificates come from elsewhere. */
  readonly ca?: string | undefined;
  readonly is_new: boolean;
  readonly has_tokens: boolean;
}

/** `POST /stet/access/join-tokens` */
export interface CreatedJoinToken {
  readonly node: string;
  readonly join_token: string;
  readonly expires_at: string;
}

/** `POST /stet/access/certificates` */
export interface CreatedCertificate {
  readonly name: string;
  readonly certificate: string;
  readonly roles?: readonly Role[] | undefined;
}

/** `POST /stet/streams/tokens` */
export interface SharedStream {
  readonly token: string;
  /** The path of the stream with the token; missing for a prefix. */
  readonly path?: string | undefined;
  readonly expires_at: string;
}

/** `POST /stet/links` */
export interface CreatedLink {
  readonly path: string;
  readonly expires_at: string;
}

/** `POST /stet/access/signing-key/rotate` */
export interface RotatedSigningKey {
  readonly generation: number;
}
