const DAY = /^\s*(\d{4})-(\d\d)-(\d\d)/;

/**
 * Like `Date.parse`, for times that users enter, but returns NaN for a day that the month lacks.
 * `Date.parse` would take February 30 as a day in March.
 */
export function parseDateMs(text: string): number {
  const [, year, month, day] = DAY.exec(text) ?? [];
  const isInMonth =
    day === undefined || new Date(`${year}-${month}-${day}`).getUTCDate() === Number(day);
  return isInMonth ? Date.parse(text) : Number.NaN;
}
