/**
 * Names the remedy when a web app answers a request for its handlers by itself. Registrations,
 * replay checks and attempts share this. It reads messages, since only those are stored and sent.
 */

const LOCATION_LENGTH_MAX = 120;
const SAME_PATH_WITH_TLS = /a redirect to https:\S*\/(?:discover|invoke\/[\w.-]+\/\w+)(?![\w/])/;

export const WEB_PAGE_ADVICE =
  "The app answers with a web page. Check the path, such as /api/stet, and exempt it from the " +
  "app's sign-in";

/** Returns the words that follow a status. They omit the query, which may hold a secret. */
export function describeRedirect(status: number, location: string | undefined): string {
  if (location === undefined || !isRedirect(status)) return "";
  const address = location.replace(/[?#;].*/, "").replace(/\/\/[^/]*@/, "//");
  return `, a redirect to ${address.slice(0, LOCATION_LENGTH_MAX)}`;
}

/** @param message has the words of `describeRedirect` */
export function adviceOnAppRefusal(status: number, message: string): string | undefined {
  if (status === 400) {
    return (
      "The app probably refuses this host name. Allow it there (in Django, add it to " +
      "ALLOWED_HOSTS), or use an address that the app accepts"
    );
  }
  if (!isRedirect(status)) return undefined;
  return SAME_PATH_WITH_TLS.test(message)
    ? "The app redirects to HTTPS. Use its https:// address, or exempt the handlers' path (in " +
        'Django, SECURE_REDIRECT_EXEMPT = [r"^api/stet/"])'
    : "Exempt the handlers' path from the app's sign-in and redirects";
}

function isRedirect(status: number): boolean {
  return status >= 300 && status < 400;
}
