/**
 * Reads `OTEL_*` variables as OpenTelemetry specifies. An empty value counts as unset. So does an
 * invalid value, after a warning.
 */

export type Environment = Readonly<Record<string, string | undefined>>;

/**
 * Receives a warning about a variable. The text never contains its value, which may be a secret.
 */
export type Warn = (variable: string, problem: string) => void;

/** One variable name, or several, of which the first with a valid value wins. */
type Names = string | readonly string[];

const NUMBER_MAX = 2 ** 31 - 1;
const PAIRS = "a list such as name=value,other=percent%20encoded";

export class OtelVariables {
  readonly #environment: Environment;
  readonly #warn: Warn;

  constructor(environment: Environment, warn: Warn) {
    this.#environment = environment;
    this.#warn = warn;
  }

  text(names: Names): string | undefined {
    return this.#read(names, "a text", (text) => text);
  }

  wholeNumber(names: Names, min: number): number | undefined {
    return this.#read(names, `a whole number from ${min} to ${NUMBER_MAX}`, (text) => {
      const value = Number(text);
      return Number.isInteger(value) && value >= min && value <= NUMBER_MAX ? value : undefined;
    });
  }

  ratio(names: Names): number | undefined {
    return this.#read(names, "a number from 0 to 1", (text) => {
      const value = Number(text);
      return value >= 0 && value <= 1 ? value : undefined;
    });
  }

  oneOf<const Word extends string>(names: Names, words: readonly Word[]): Word | undefined {
    const accepted = `one of ${words.join(", ")}`;
    return this.#read(names, accepted, (text) => words.find((word) => word === text.toLowerCase()));
  }

  isTrue(names: Names): boolean {
    return this.oneOf(names, ["true", "false"]) === "true";
  }

  /**
   * Parses comma-separated `name=value` pairs. If one is invalid, all are discarded: it may be the
   * rest of a value with an unescaped comma, so the pair before it may be wrong too.
   */
  attributes(names: Names): Record<string, string> | undefined {
    return this.#read(names, PAIRS, (text) => {
      const pairs = membersOf(text).map(pairOf);
      return pairs.every((pair) => pair !== undefined) ? Object.fromEntries(pairs) : undefined;
    });
  }

  /**
   * Parses headers. Only invalid pairs are dropped, so that the credentials beside them are still
   * sent.
   */
  headers(names: Names): Record<string, string> | undefined {
    return this.#read(names, `${PAIRS}, in printable ASCII`, (text, name) => {
      const pairs = membersOf(text).map(pairOf);
      const usable = pairs
        .filter((pair) => pair !== undefined)
        .filter((pair) => isValidHeader(...pair));
      if (usable.length === 0) return undefined;
      if (usable.length < pairs.length) {
        const count = `${pairs.length - usable.length} of ${pairs.length}`;
        this.#warn(name, `has members that are ignored (${count}): it must be ${PAIRS}`);
      }
      return Object.fromEntries(usable);
    });
  }

  #read<T>(
    names: Names,
    accepted: string,
    parse: (text: string, name: string) => T | undefined,
  ): T | undefined {
    for (const name of [names].flat()) {
      const text = this.#environment[name]?.trim();
      if (!text) continue;
      const value = parse(text, name);
      if (value !== undefined) return value;
      this.#warn(name, `is ignored: it must be ${accepted}`);
    }
    return undefined;
  }
}

/** Returns whether a header is valid in both HTTP and gRPC. */
export function isValidHeader(name: string, value: string): boolean {
  return /^[\w.-]+$/.test(name) && /^[\x20-\x7e]*$/.test(value);
}

/** Decodes percent escapes. Returns undefined if one is invalid. */
export function decodePercents(text: string): string | undefined {
  try {
    return decodeURIComponent(text);
  } catch {
    return undefined;
  }
}

function membersOf(list: string): string[] {
  return list.split(",").filter((member) => member.trim() !== "");
}

function pairOf(member: string): readonly [string, string] | undefined {
  const at = member.indexOf("=");
  const name = decodePercents(member.slice(0, Math.max(0, at)).trim());
  const value = decodePercents(member.slice(at + 1).trim());
  return name && value !== undefined ? [name, value] : undefined;
}
