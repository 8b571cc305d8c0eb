/** A limit of `count` requests per period. An idle client may send all of them in one burst. */
export interface Rate {
  readonly count: number;
  readonly periodMs: number;
}

const PERIODS_MS: Readonly<Record<string, number>> = { s: 1_000, m: 60_000, h: 3_600_000 };

/** Matches a rate as users write it, such as `100/s`. */
const RATE = /^([1-9]\d{0,6})\/([smh])$/;
export const RATE_SYNTAX_HELP =
  "1 to 9999999 requests per second, minute or hour: 100/s, 30/m or 500/h";

export function ratePerSecond(count: number): Rate {
  return { count, periodMs: 1_000 };
}

/** Parses a rate. Returns undefined if the text is invalid. */
export function parseRate(text: string): Rate | undefined {
  const [, count, unit = ""] = RATE.exec(text) ?? [];
  const periodMs = PERIODS_MS[unit];
  return periodMs === undefined ? undefined : { count: Number(count), periodMs };
}

export function formatRate({ count, periodMs }: Rate): string {
  return `${count}/${Object.keys(PERIODS_MS).find((unit) => PERIODS_MS[unit] === periodMs)}`;
}
