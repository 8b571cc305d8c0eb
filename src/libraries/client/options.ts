/**
 * Checks the names of options, for programs that no compiler has checked. Each function takes the
 * known names as the text that it prints, such as `"url, token"`.
 */

/** Options and steps may come from data, so their names have no bound of their own. */
const WARNINGS_MAX = 100;
const NAME_CHARACTERS_MAX = 100;
const warned = new Set<string>();

/** These are the options of the SDK's `createEndpointHandler`. */
export const ENDPOINT_OPTIONS =
  "services, identityKeys, defaultServiceOptions, logger, journalValueCodecProvider, bidirectional";

/** These are the SDK's options for the retries of a run. */
export const RETRY_OPTIONS =
  "maxRetryAttempts, maxRetryDuration, initialRetryInterval, maxRetryInterval, retryIntervalFactor";

/** @throws TypeError if an option is unknown */
export function refuseUnknown(options: object, owner: string, known: string): void {
  const [name] = unknownOf(options, known);
  if (name === undefined) return;
  throw new TypeError(`${owner} has no option "${name}". It takes ${known}`);
}

/** Warns once of each unknown option that has a value, where a released version has ignored it. */
export function warnOfUnknown(options: object | undefined, owner: string, known: string): void {
  for (const name of unknownOf(options ?? {}, known))
    if (Object(options)[name] !== undefined)
      warnOnce(
        `${owner} has got the unknown option "${name.slice(0, NAME_CHARACTERS_MAX)}". ` +
          `It takes ${known}`,
      );
}

/** @param seen a kind of warning with its own set cannot use up the places of the others */
export function warnOnce(text: string, log = warn, seen = warned): void {
  if (seen.has(text) || seen.size >= WARNINGS_MAX) return;
  seen.add(text);
  log(text);
}

export function warn(text: string): void {
  // biome-ignore lint/suspicious/noConsole: a web app collects its logs from the console
  console.warn(`[stet] ${text}`);
}

export function unknownOf(options: object, known: string): string[] {
  return Object.keys(options).filter((name) => !known.split(", ").includes(name));
}
