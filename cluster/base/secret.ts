/** Passwords, tokens and the like. */

/** Stands for a secret wherever it is printed. */
export const HIDDEN = "***";

/**
 * A text that prints as `***` in JSON, logs and errors. Only the code that uses it reveals it.
 *
 * Deep comparisons cannot tell two secrets apart: compare `revealedJson` instead.
 */
export class Secret {
  #text: string | (() => string);
  readonly #shown: string;

  /**
   * @param text  or what decrypts it, which runs when it is first needed
   * @param shown for a text of which only parts are secret
   */
  constructor(text: string | (() => string), shown = HIDDEN) {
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

/** A header whose value may prove who sends it. */
export type SecretHeader = readonly [name: string, value: Secret];

export function revealHeaders(headers: readonly SecretHeader[]): (readonly [string, string])[] {
  return headers.map(([name, value]) => [name, value.reveal()]);
}

/** JSON with the texts of all secrets, to compare values. Never print it. */
export function revealedJson(value: unknown): string {
  return JSON.stringify(value, function (this: Record<string, unknown>, name, printed: unknown) {
    const own = this[name];
    return own instanceof Secret ? own.reveal() : printed;
  });
}

/** An address without the parts in which credentials stand: its user and its query. */
export function maskAddress(address: string): string {
  return address.replace(/^([^/]*\/\/)[^/?#]*@/, `$1${HIDDEN}@`).replace(/\?.+/s, `?${HIDDEN}`);
}
