const DAY = /^\s*(\d{4})-(\d\d)-(\d\d)/;

/**
 * `Date.parse` for times that people write. It returns NaN for a day that its month lacks, where
 * `Date.parse` takes February 30 for a day in March.
 */
export function parseDateMs(text: string): number {
  const [, year, month, day] = DAY.exec(text) ?? [];
  const isInMonth =
    day === undefined || new Date(`${year}-${month}-${day}`).getUTCDate() === Number(day);
  return isInMonth ? Date.parse(text) : Number.NaN;
}
