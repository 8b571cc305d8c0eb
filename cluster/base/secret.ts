/** Keeps passwords, tokens and other secrets out of logs and other output. */

/** The text that is printed in place of a secret. */
export const SECRET_MASK = "***";

/**
 * A text that prints as `***` in JSON, logs and errors. Only the code that uses it reveals it.
 *
 * Deep comparisons cannot tell two secrets apart: compare `jsonWithSecretsRevealed` instead.
 */
export class Secret {
  #text: string | (() => string);
  readonly #shown: string;

  /**
   * @param text the secret, or a function that decrypts it when it is first needed
   * @param shown the text to print instead, for a text of which only parts are secret
   */
  constructor(text: string | (() => string), shown = SECRET_MASK) {
    this.#text = text;
    this.#shown = shown;
  }

  reveal(): string {
    if (typeof this.#text !== "string") this.#text = this.#text();
    return this.#text;
  }

  toString(): string {
    return this.#shown;
  }

  toJSON(): string {
    return this.#shown;
  }

  [Symbol.for("nodejs.util.inspect.custom")](): string {
    return this.#shown;
  }
}

/** A header whose value may be a credential. */
export type SecretHeader = readonly [name: string, value: Secret];

export function revealHeaders(headers: readonly SecretHeader[]): (readonly [string, string])[] {
  return headers.map(([name, value]) => [name, value.reveal()]);
}

/** Appends those of `defaults` whose names are not in `headers`. All names are in lower case. */
export function withDefaultHeaders(
  headers: readonly (readonly [string, string])[],
  defaults: readonly SecretHeader[] = [],
): (readonly [string, string])[] {
  const missing = defaults.filter(([name]) => !headers.some(([own]) => own === name));
  return [...headers, ...revealHeaders(missing)];
}

/** Returns JSON with all secrets revealed, for comparing values. Never print it. */
export function jsonWithSecretsRevealed(value: unknown): string {
  return JSON.stringify(value, function (this: Record<string, unknown>, name, printed: unknown) {
    const own = this[name];
    return own instanceof Secret ? own.reveal() : printed;
  });
}

/** Masks the parts of an address that may contain credentials: its user info and its query. */
export function maskAddress(address: string): string {
  return address
    .replace(/^([^/]*\/\/)[^/?#]*@/, `$1${SECRET_MASK}@`)
    .replace(/\?.+/s, `?${SECRET_MASK}`);
}
