import type { Source } from "./maximum-values.ts";

const SIGNING = "src/api/ingress/http/sign-user-token.ts";

/** The rows of the page of maximums about tokens. */
export const ACCESS: readonly (readonly [what: string, source: Source, beyond: string])[] = [
  ["unexpired stored tokens", ["src/security/auth/token-list.ts", "TOKENS_MAX"], "TOKENS_FULL"],
  ["name of an end user, in bytes", [SIGNING, "USER_BYTES_MAX"], "INVALID_ARGUMENT"],
  ["names and patterns in an end user's token", [SIGNING, "GRANT_BYTES_MAX"], "INVALID_ARGUMENT"],
  [
    "reads of some 10,000 objects, until an end user's list finds one of theirs",
    ["src/runtime/objects/object-lists.ts", "OWN_PAGE_ROUNDS_MAX"],
    "LIST_TOO_LARGE",
  ],
];
