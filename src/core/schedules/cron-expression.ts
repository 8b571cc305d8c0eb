/** Cron expressions as other tools write them. */

const DAYS = ["SUN", "MON", "TUE", "WED", "THU", "FRI", "SAT"];

/** Words of an expression: 5 fields, or 6 with seconds in front, or 7 with a year at the end. */
const fieldsOf = (expression: string) => expression.trim().split(/\s+/);

/**
 * The same times for an expression that ends with a year and has no seconds, as EventBridge has it.
 * There one of the two days is always `?`, which then stands where others have hour or month.
 */
function withoutYear(expression: string): string | undefined {
  const plain = expression.replace(/^\s*cron\((.*)\)\s*$/, "$1");
  const [minute, hour, day, month, weekday = "", year, ...others] = fieldsOf(plain);
  if (year === undefined || others.length > 0 || (day !== "?" && weekday !== "?")) return undefined;
  // Sunday is 1 there.
  const named = weekday.replace(/(?<![#/\d])[1-7]/g, (digit) => DAYS[Number(digit) - 1] ?? digit);
  const rest = [minute, hour, day, month, named].join(" ");
  return year === "*" ? rest : `0 ${rest} ${year}`;
}

/**
 * The expression to go by. Builds that took those with a year at the end have stored some: they are
 * read as their authors meant them.
 */
export function meantBy(expression: string): string {
  return withoutYear(expression) ?? expression;
}

/** Why an expression is refused that could mean something else; undefined if it could not. */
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
 * Whether a day has to match both the day of the month and the weekday. As in a crontab, one of
 * both is enough only if neither begins with a star: days 8-14 and every seventh weekday are the
 * second Sunday.
 */
export function needsBothDays(expression: string): boolean {
  const fields = fieldsOf(expression);
  const first = fields.length > 5 ? 3 : 2;
  return [fields[first], fields[first + 2]].some((field) => /^[*?]/.test(field ?? ""));
}
