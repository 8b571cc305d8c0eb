/**
 * Builds and reads the web console's cookies. The console needs cookies because some of its
 * requests cannot set headers.
 */
import { TOKEN_COOKIE } from "#security/auth/known-tokens";

/**
 * The cookie with the signed-in user's name. It is separate, because scripts cannot read the cookie
 * with the user's secret.
 */
const NAME_COOKIE = "stet-name";
/** Identifies a sign-in that is in progress. */
const ATTEMPT_COOKIE = "stet-sign-in";
/** Holds the reason why a sign-in failed, for the page to show. */
const PROBLEM_COOKIE = "stet-problem";
const ATTEMPT_SECONDS = 600;
const PROBLEM_SECONDS = 60;
/**
 * The most bytes of a sign-in error in its cookie. Browsers refuse cookies of more than 4 kB, and
 * each byte may take three characters.
 */
const PROBLEM_BYTES_MAX = 1_000;

interface CookieOptions {
  /** The cookie's lifetime. Without it, the cookie ends with the browser session. */
  readonly seconds?: number | undefined;
  /** If true, the browser sends the cookie only over TLS. */
  readonly isEncrypted?: boolean | undefined;
}

/** Returns the cookies that store a signed-in user's secret and name. */
export function signedInCookies(secret: string, name: string, options: CookieOptions): string[] {
  return [
    print(TOKEN_COOKIE, secret, "HttpOnly; SameSite=Strict", options),
    print(NAME_COOKIE, encodeURIComponent(name), "SameSite=Strict", options),
  ];
}

export function signedOutCookies(): string[] {
  return signedInCookies("", "", { seconds: 0 });
}

/**
 * Returns the cookie of a sign-in in progress. It is `SameSite=Lax`, so that the browser sends it
 * when the identity provider redirects back.
 */
export function signInAttemptCookie(attempt: string, isEncrypted: boolean): string {
  const options = { seconds: ATTEMPT_SECONDS, isEncrypted };
  return print(ATTEMPT_COOKIE, attempt, "HttpOnly; SameSite=Lax", options);
}

export function readSignInAttempt(cookies: string | undefined): string | undefined {
  return new RegExp(`(?:^|; *)${ATTEMPT_COOKIE}=([\\w-]+)`).exec(cookies ?? "")?.[1];
}

export function signInProblemCookie(text: string): string {
  const bytes = Buffer.from(text).subarray(0, PROBLEM_BYTES_MAX);
  // Decode with `stream: true`, which drops a last character that the truncation has cut in half.
  const value = encodeURIComponent(new TextDecoder().decode(bytes, { stream: true }));
  return print(PROBLEM_COOKIE, value, "SameSite=Strict", { seconds: PROBLEM_SECONDS });
}

function print(
  name: string,
  value: string,
  flags: string,
  { seconds, isEncrypted }: CookieOptions,
): string {
  const age = seconds === undefined ? "" : `; Max-Age=${seconds}`;
  return `${name}=${value}; Path=/; ${flags}${age}${isEncrypted === true ? "; Secure" : ""}`;
}
