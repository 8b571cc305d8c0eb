/** The grants of signed tokens. A grant states the one action that a token allows. */
import type { InvocationId, StreamAddress } from "#core/model/index";
import type { AccessPatterns } from "#core/model/security/role-names";

export { SIGNED_TOKEN_PREFIX } from "#core/model/index";

/** The default and the maximum lifetime of a signed token. */
export const GRANT_LIFETIME_MS = { usual: 60 * 60_000, max: 366 * 24 * 60 * 60_000 } as const;

/**
 * The permission that a signed token carries. It is encoded in the token as JSON, so member names
 * must never change.
 */
export type SignedGrant =
  | (StreamAddress & {
      /** `append` includes `read`. */
      readonly kind: "read" | "append";
      /** The token is for all streams of the scope whose names begin with `name`. */
      readonly isPrefix?: true | undefined;
      readonly expiresAtMs: number;
    })
  /**
   * Lets a handler's step begin drafts (uncommitted appends) on a stream. The token has no expiry
   * time, since it is stored in a journal; it is valid until its stream writer ends.
   */
  | (StreamAddress & { readonly kind: "writer"; readonly writer: string })
  /**
   * Lets one run of a handler's step append to a stream, until its draft (its uncommitted appends)
   * ends.
   */
  | (StreamAddress & { readonly kind: "draft"; readonly draft: string })
  | LinkGrant
  | EndUserGrant;

/** The default and the maximum lifetime of an end user's token. */
export const END_USER_LIFETIME_MS = { usual: 60 * 60_000, max: 24 * 60 * 60_000 } as const;

/** Gives its holder the role `end-user` on the ingress. */
export interface EndUserGrant {
  readonly kind: "end-user";
  readonly limits: AccessPatterns;
  /** Omitted in a token for a whole tenant. */
  readonly user?: string | undefined;
  /** A rate such as `600/m`. */
  readonly rate?: string | undefined;
  /** The fingerprint of the stored token that asked for this one, with which this one ends. */
  readonly signer?: string | undefined;
  readonly expiresAtMs: number;
}

export type LinkAction = "resolve" | "reject" | "result";

/**
 * The default value for a signed link that resolves a promise or awakeable, and the default message
 * for a link that rejects it. Short links omit these defaults.
 */
export const DEFAULT_LINK_VALUES = {
  resolve: "null",
  reject: "rejected by a link",
  result: undefined,
} as const satisfies Record<LinkAction, string | undefined>;

/**
 * The target of a signed link in its compact encoding (`short-grant.ts`). A workflow is identified
 * by its invocation id instead of its name and key.
 */
export interface ShortLinkTarget {
  readonly invocationId: InvocationId;
  /** The signal index of an awakeable. */
  readonly signal: number | undefined;
  readonly promise: string | undefined;
  /** Whether the link's creator named a workflow as the target. */
  readonly isWorkflow: boolean | undefined;
}

export type LinkTarget =
  | ShortLinkTarget
  | { readonly awakeable: string }
  | { readonly invocation: string }
  | {
      readonly workflow: string;
      readonly key: string;
      readonly scope?: string | undefined;
      /** Omitted in a link to the result. */
      readonly promise?: string | undefined;
    };

/**
 * The permission that a signed link carries. A link that resolves or rejects either has a `fixed`
 * value, or takes the value from the POST body, as `body` and `bytesMax` specify.
 */
export interface LinkGrant {
  readonly kind: "link";
  readonly action: LinkAction;
  readonly target: LinkTarget;
  /**
   * The scope that the link's target invocation must have, with "" for no scope. Set if a handler
   * that is confined to its scope creates the link from an id. For an end user without a scope, it
   * is a digest of the tenant.
   */
  readonly within?: string | undefined;
  /** The value as JSON, or the message of the failure. */
  readonly fixed?: string | undefined;
  /** The required format of the POST body. */
  readonly body?: "json" | "bytes" | undefined;
  readonly bytesMax?: number | undefined;
  /** The title and the button label of the link's page. */
  readonly title?: string | undefined;
  readonly button?: string | undefined;
  readonly madeAtMs: number;
  readonly expiresAtMs: number;
}
