/** Keeps signed tokens out of texts. `security/signing/` makes and checks them. */

/** Every signed token begins with this, and no token of a caller does. */
export const SIGNED_TOKEN_PREFIX = "stet_signed.";

/** It also finds a part of a token, and one in which a proxy has escaped the punctuation. */
const TOKEN =
  /stet(?:_|%(?:25)*5[fF])signed(?:\.|%(?:25)*2[eE])(?:[\w.-]|%(?:25)*(?:2[dDeE]|5[fF]))+/g;

/** The same text with `stet_signed.***` for each signed token. JSON stays valid. */
export function hideSignedTokens(text: string): string {
  return text.includes("signed") ? text.replace(TOKEN, `${SIGNED_TOKEN_PREFIX}***`) : text;
}
