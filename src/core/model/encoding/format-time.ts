const DAY_MS = 86_400_000;
const DAYS_PER_ERA = 146_097;
/**
 * Days from 1 March of the year 0 to 1 January 1970. The calculation starts each year in March, so
 * that the leap day comes last.
 */
const EPOCH_DAYS = 719_468;

/** Milliseconds since the Unix epoch as RFC 3339 in UTC, up to the year 9999. */
export function formatRfc3339(timeMs: number): string {
  const days = Math.floor(timeMs / DAY_MS) + EPOCH_DAYS;
  const era = Math.floor(days / DAYS_PER_ERA);
  const dayOfEra = days - era * DAYS_PER_ERA;
  const leapDays =
    Math.floor(dayOfEra / 1_460) - Math.floor(dayOfEra / 36_524) + Math.floor(dayOfEra / 146_096);
  const yearOfEra = Math.floor((dayOfEra - leapDays) / 365);
  const dayOfYear =
    dayOfEra - (365 * yearOfEra + Math.floor(yearOfEra / 4) - Math.floor(yearOfEra / 100));
  const monthFromMarch = Math.floor((5 * dayOfYear + 2) / 153);
  const day = dayOfYear - Math.floor((153 * monthFromMarch + 2) / 5) + 1;
  const month = monthFromMarch < 10 ? monthFromMarch + 3 : monthFromMarch - 9;
  const year = yearOfEra + era * 400 + (month <= 2 ? 1 : 0);
  const ms = timeMs - Math.floor(timeMs / DAY_MS) * DAY_MS;
  const clock = [ms / 3_600_000, (ms / 60_000) % 60, (ms / 1_000) % 60].map((part) => pad(part));
  return `${pad(year, 4)}-${pad(month)}-${pad(day)}T${clock.join(":")}.${pad(ms % 1_000, 3)}Z`;
}

function pad(value: number, length = 2): string {
  return `${Math.floor(value)}`.padStart(length, "0");
}
