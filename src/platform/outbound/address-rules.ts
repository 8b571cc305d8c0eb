import {
  type HostPattern,
  networkPattern,
  normalizeHost,
  parseHostPattern,
} from "./host-pattern.ts";

/**
 * The hosts that a process may connect to. Each entry is a name, address or network, as
 * `parseHostPattern` reads it, or `*` for all hosts.
 */
export interface AddressRuleSettings {
  /** If this is not empty, only these hosts may be connected to. */
  readonly allowed?: readonly string[];
  /** These hosts are refused even if `allowed` matches them. */
  readonly forbidden?: readonly string[];
}

/** Decides which hosts a process may connect to, by their names and by their resolved addresses. */
export class AddressRules {
  readonly #allowed: readonly HostPattern[] | undefined;
  readonly #forbidden: readonly HostPattern[];

  constructor({ allowed = [], forbidden = [] }: AddressRuleSettings) {
    this.#allowed = allowed.length === 0 ? undefined : allowed.map(patternOf);
    this.#forbidden = forbidden.map(patternOf);
  }

  /** Whether any hosts are listed as allowed or forbidden. */
  get areStrict(): boolean {
    return this.#allowed !== undefined || this.#forbidden.length > 0;
  }

  /**
   * Whether a host may be connected to.
   * @param address the address that the name resolved to; without it, only `host` is checked
   */
  permits(host: string, address?: string): boolean {
    const named = [host, address].filter((each) => each !== undefined).map(normalizeHost);
    const meant = named.flatMap((each) => [each, ...reachedBy(each)]);
    if (meant.some((each) => matches(this.#forbidden, each))) return false;
    return this.#allowed === undefined || meant.some((each) => matches(this.#allowed, each));
  }
}

/** Connecting to 0.0.0.0 or :: reaches localhost. */
const UNSPECIFIED: readonly (readonly [HostPattern, string])[] = [
  [networkPattern("0.0.0.0", 32), "127.0.0.1"],
  [networkPattern("::", 128), "::1"],
];

function reachedBy(host: string): readonly string[] {
  return UNSPECIFIED.filter(([isMeant]) => isMeant(host)).map(([, own]) => own);
}

function matches(patterns: readonly HostPattern[] = [], host: string): boolean {
  return patterns.some((pattern) => pattern(host));
}

function patternOf(text: string): HostPattern {
  const pattern = text === "*" ? () => true : parseHostPattern(text);
  if (pattern === undefined) throw new TypeError(`"${text}" is no name, address or network`);
  return pattern;
}
