/** What a signed token allows. */
import type { StreamAddress } from "#core/model/index";

/** Every signed token begins with this, and no token of a caller does. */
export const SIGNED_TOKEN_PREFIX = "stet_signed.";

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
  | (StreamAddress & { readonly kind: "draft"; readonly draft: string });
