/** Formats times for display. */
import { formatRoundedDuration } from "../operator/operator-values.ts";

/** The values of `--time-format`. */
export const TIME_FORMATS = ["human", "iso8601", "rfc2822"] as const;

/** Formats times as `--time-format` specifies, relative to the start of the command. */
export class TimeFormatter {
  readonly #format: string;
  readonly #nowMs: number;

  constructor(format: string, nowMs: number) {
    this.#format = format;
    this.#nowMs = nowMs;
  }

  /**
   * Formats a point in time: as `3m ago` or `in 9h 58m` in the human format, otherwise as a
   * timestamp.
   */
  at(text: string | undefined): string | undefined {
    if (text === undefined) return undefined;
    const atMs = Date.parse(text);
    if (this.#format === "iso8601") return new Date(atMs).toISOString();
    // RFC 2822 requires a numeric offset.
    if (this.#format === "rfc2822") return new Date(atMs).toUTCString().replace("GMT", "+0000");
    const difference = atMs - this.#nowMs;
    const age = formatRoundedDuration(Math.abs(difference)) as string;
    return difference > 0 ? `in ${age}` : `${age} ago`;
  }

  /**
   * Formats the time elapsed since a timestamp. Formats other than `human` print the timestamp
   * itself.
   */
  since(text: string | undefined): string | undefined {
    if (text === undefined || this.#format !== "human") return this.at(text);
    return formatRoundedDuration(Math.max(0, this.#nowMs - Date.parse(text)));
  }
}
