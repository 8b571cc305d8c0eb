/** Parses the columns of Restate's rows. A missing or unreadable value is an error. */
import { parseDurationMs } from "#base/duration";
import { type Failure, failureOf, TIME_MS_MAX } from "#core/model/index";
import { OperatorError } from "../operator/operator-error.ts";

const SHOWN_CHARACTERS_MAX = 60;
const TIME = /^(\+\d+|\d{4})-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?Z?$/;

export const UNREADABLE_VALUE_ADVICE =
  "Check that no proxy changes Restate's answers. If Restate itself answers so, cancel or purge " +
  "the invocation, or clear the value, and repeat the command";

export class UnreadableValue extends OperatorError {
  /** @param subject identifies the row: the ID of an invocation, or a description */
  constructor(subject: string, column: string, value?: unknown) {
    const shown = JSON.stringify(value)?.slice(0, SHOWN_CHARACTERS_MAX);
    const problem = value == null ? `no ${column}` : `an unreadable ${column} (${shown})`;
    super("IMPORT_REFUSED", `Restate shows ${problem} for ${subject}`, {
      advice: UNREADABLE_VALUE_ADVICE,
    });
  }
}

/**
 * Typed access to the columns of one row. Each method throws `UnreadableValue` if its column is
 * missing or malformed.
 */
export class ColumnReader<Row extends object> {
  readonly #subject: string;
  readonly #row: Row;

  constructor(subject: string, row: Row) {
    this.#subject = subject;
    this.#row = row;
  }

  get<Name extends keyof Row & string>(column: Name): NonNullable<Row[Name]> {
    return this.#row[column] ?? this.refuse(column);
  }

  oneOf<Name extends keyof Row & string>(column: Name, words: readonly Row[Name][]): Row[Name] {
    return words.includes(this.#row[column]) ? this.#row[column] : this.refuse(column);
  }

  /**
   * Parses a timestamp. Restate prints `now()` in UTC without a zone, and years after 9999 with a
   * plus sign.
   */
  timeMs(column: keyof Row & string): number {
    return this.parse(column, (text) => {
      if (!TIME.test(text)) return undefined;
      const timeMs = text.startsWith("+") ? TIME_MS_MAX : Date.parse(text.replace(/Z?$/, "Z"));
      return timeMs >= 0 ? timeMs : undefined;
    });
  }

  durationMs(column: keyof Row & string): number {
    return this.parse(column, (text) => Math.min(Math.round(parseDurationMs(text)), TIME_MS_MAX));
  }

  bytes(column: keyof Row & string): Uint8Array {
    return this.parse(column, (hex) => {
      // Check the length, since `Buffer.from` silently stops at the first character that is not a
      // hex digit.
      const bytes = Buffer.from(hex, "hex");
      return bytes.length * 2 === hex.length ? bytes : undefined;
    });
  }

  /** Parses a failure such as `[409] killed` or `[500 Internal] message`. */
  failure(column: keyof Row & string): Failure {
    return this.parse(column, (text) => {
      const head = /^\[(\d+)[^\]]*\] ?/.exec(text);
      return head && failureOf(Number(head[1]), text.slice(head[0].length));
    });
  }

  /**
   * Parses a text column.
   * @param read parses the text; it throws, or returns null or undefined, if the text is malformed
   */
  parse<T>(column: keyof Row & string, read: (text: string) => T | null | undefined): T {
    const text = this.#row[column];
    let value: T | null | undefined;
    try {
      if (typeof text === "string") value = read(text);
    } catch {
      this.refuse(column);
    }
    return value ?? this.refuse(column);
  }

  refuse(column: keyof Row & string): never {
    throw new UnreadableValue(this.#subject, column, this.#row[column]);
  }
}
