/** Redacts signed tokens in texts. `security/signing/` creates and verifies them. */

/** The prefix of every signed token. No API token of a client begins with it. */
export const SIGNED_TOKEN_PREFIX = "stet_signed.";

/**
 * Matches a signed token, even if it is truncated or a proxy has percent-encoded its punctuation.
 */
const TOKEN =
  /stet(?:_|%(?:25)*5[fF])signed(?:\.|%(?:25)*2[eE])(?:[\w.-]|%(?:25)*(?:2[dDeE]|5[fF]))+/g;

/** Replaces each signed token with `stet_signed.***`. JSON stays valid. */
export function hideSignedTokens(text: string): string {
  return text.includes("signed") ? text.replace(TOKEN, `${SIGNED_TOKEN_PREFIX}***`) : text;
}
