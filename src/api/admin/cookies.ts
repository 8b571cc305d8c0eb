/** What browsers keep for the console, whose requests cannot all set headers. */
import { TOKEN_COOKIE } from "#security/auth/known-tokens";

/** Names who is signed in, for the page: it cannot read the secret. */
const NAME_COOKIE = "stet-name";
/** A sign-in that is under way. */
const ATTEMPT_COOKIE = "stet-sign-in";
/** Why one has failed, for the page. */
const PROBLEM_COOKIE = "stet-problem";
const ATTEMPT_SECONDS = 600;
const PROBLEM_SECONDS = 60;
/** Browsers refuse cookies of more than 4 kB, and each byte may take three characters. */
const PROBLEM_BYTES_MAX = 1_000;

interface CookieOptions {
  /** Left out for one that ends with the browser. */
  readonly seconds?: number | undefined;
  /** It is sent over TLS only. */
  readonly isEncrypted?: boolean | undefined;
}

/** Keeps the secret of someone who has signed in, and their name. */
export function keepSignedIn(secret: string, name: string, options: CookieOptions): string[] {
  return [
    print(TOKEN_COOKIE, secret, "HttpOnly; SameSite=Strict", options),
    print(NAME_COOKIE, encodeURIComponent(name), "SameSite=Strict", options),
  ];
}

export function forgetSignedIn(): string[] {
  return keepSignedIn("", "", { seconds: 0 });
}

/** Unlike the others, it comes back with someone whom another site sends. */
export function keepAttempt(attempt: string, isEncrypted: boolean): string {
  const options = { seconds: ATTEMPT_SECONDS, isEncrypted };
  return print(ATTEMPT_COOKIE, attempt, "HttpOnly; SameSite=Lax", options);
}

export function attemptIn(cookies: string | undefined): string | undefined {
  return new RegExp(`(?:^|; *)${ATTEMPT_COOKIE}=([\\w-]+)`).exec(cookies ?? "")?.[1];
}

export function tellProblem(text: string): string {
  const bytes = Buffer.from(text).subarray(0, PROBLEM_BYTES_MAX);
  // Leaves out a character of which only the beginning is there.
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
