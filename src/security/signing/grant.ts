/** What a signed token allows. */
import type { InvocationId, StreamAddress } from "#core/model/index";

export { SIGNED_TOKEN_PREFIX } from "#core/model/index";

/** How long a token lasts unless its maker says otherwise, and at most. */
export const GRANT_MS = { usual: 60 * 60_000, max: 366 * 24 * 60 * 60_000 } as const;

/** The members travel in the token as JSON, so their names never change. */
export type Grant =
  | (StreamAddress & {
      /** `append` includes `read`. */
      readonly kind: "read" | "append";
      /** The token is for all streams of the scope whose names begin with `name`. */
      readonly isPrefix?: true | undefined;
      readonly expiresAtMs: number;
    })
  /** A step may begin drafts. It is in a journal, so it lasts until the writer ends. */
  | (StreamAddress & { readonly kind: "writer"; readonly writer: string })
  /** A run of a step may append, until its draft ends. */
  | (StreamAddress & { readonly kind: "draft"; readonly draft: string })
  | LinkGrant;

export type LinkAction = "resolve" | "reject" | "result";

/** The value of a link that names none, and the message of its failure. Short links omit them. */
export const DEFAULT_FIXED = {
  resolve: "null",
  reject: "rejected by a link",
  result: undefined,
} as const satisfies Record<LinkAction, string | undefined>;

/** A link with this target has the form of `short-grant.ts`. A workflow's names are not in it. */
export interface ShortTarget {
  readonly invocationId: InvocationId;
  /** The index of an awakeable. */
  readonly signal: number | undefined;
  readonly promise: string | undefined;
  /** The maker of the link has named a workflow. */
  readonly isWorkflow: boolean | undefined;
}

export type LinkTarget =
  | ShortTarget
  | { readonly awakeable: string }
  | { readonly invocation: string }
  | {
      readonly workflow: string;
      readonly key: string;
      readonly scope?: string | undefined;
      /** Missing in a link to the result. */
      readonly promise?: string | undefined;
    };

/** A signed link. One that resolves or rejects has either `fixed`, or `body` and `bytesMax`. */
export interface LinkGrant {
  readonly kind: "link";
  readonly action: LinkAction;
  readonly target: LinkTarget;
  /** Of a confined handler's link to an id: the invocation's scope must be this; "" is none. */
  readonly within?: string | undefined;
  /** The value as JSON, or the message of the failure. */
  readonly fixed?: string | undefined;
  /** What the body of the POST has to be. */
  readonly body?: "json" | "bytes" | undefined;
  readonly bytesMax?: number | undefined;
  /** Texts of the page. */
  readonly title?: string | undefined;
  readonly button?: string | undefined;
  readonly madeAtMs: number;
  readonly expiresAtMs: number;
}
