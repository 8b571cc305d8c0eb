/** Interprets cron expressions in the dialects of other tools. */

const DAYS = ["SUN", "MON", "TUE", "WED", "THU", "FRI", "SAT"];

/** Words of an expression: 5 fields, or 6 with seconds in front, or 7 with a year at the end. */
const fieldsOf = (expression: string) => expression.trim().split(/\s+/);

/**
 * Converts a cron expression from AWS EventBridge's dialect (no seconds, a year at the end) to the
 * usual form. Returns undefined for other dialects. It recognizes EventBridge by the `?` in the
 * third or fifth of six fields.
 */
function withoutYear(expression: string): string | undefined {
  const plain = expression.replace(/^\s*cron\((.*)\)\s*$/, "$1");
  const [minute, hour, day, month, weekday = "", year, ...others] = fieldsOf(plain);
  if (year === undefined || others.length > 0 || (day !== "?" && weekday !== "?")) return undefined;
  // EventBridge numbers Sunday as 1.
  const named = weekday.replace(/(?<![#/\d])[1-7]/g, (digit) => DAYS[Number(digit) - 1] ?? digit);
  const rest = [minute, hour, day, month, named].join(" ");
  return year === "*" ? rest : `0 ${rest} ${year}`;
}

/**
 * Returns the expression to evaluate. Earlier versions accepted and stored expressions in
 * EventBridge's dialect, so those are translated to what their authors meant.
 */
export function normalizeCron(expression: string): string {
  return withoutYear(expression) ?? expression;
}

/**
 * Returns an error message if the expression is in EventBridge's dialect or has a misplaced `?`,
 * and undefined otherwise.
 */
export function findCronProblem(expression: string): string | undefined {
  const meant = withoutYear(expression);
  if (meant !== undefined) {
    return `"${expression}" ends with a year, and has no seconds in front: write "${meant}"`;
  }
  const fields = fieldsOf(expression);
  const first = fields.length > 5 ? 3 : 2;
  const isOdd = fields.some((field, i) => field.includes("?") && i !== first && i !== first + 2);
  return isOdd ? '"?" can only stand for a day or a weekday: write "*"' : undefined;
}

/**
 * Returns whether a date must match both the day-of-month field and the weekday field. As in
 * crontab, both must match if either field begins with `*` or `?`; otherwise one match is enough.
 */
export function needsDayAndWeekdayMatch(expression: string): boolean {
  const fields = fieldsOf(expression);
  const first = fields.length > 5 ? 3 : 2;
  return [fields[first], fields[first + 2]].some((field) => /^[*?]/.test(field ?? ""));
}
