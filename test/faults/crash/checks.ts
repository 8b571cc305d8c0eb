/** The properties that a campaign checks, and how it reports them. */

/** A property the run checks, with how often it was looked at. */
export interface CheckResult {
  readonly name: string;
  readonly checked: number;
  readonly violations: readonly string[];
}

const VIOLATIONS_KEPT_MAX = 20;

/** A line for each property, and one for each violation below it. */
export function formatChecks(checks: readonly CheckResult[]): readonly string[] {
  return checks.flatMap(({ name, checked, violations }) => [
    `${violations.length === 0 ? "ok  " : "FAIL"} ${name} (${checked})`,
    ...violations.map((violation) => `       ${violation}`),
  ]);
}

export class Checks {
  readonly #checks = new Map<string, { checked: number; violations: string[] }>();

  /** Records one look at a property. */
  check(name: string, holds: boolean, violation: () => string): void {
    let entry = this.#checks.get(name);
    if (entry === undefined) {
      entry = { checked: 0, violations: [] };
      this.#checks.set(name, entry);
    }
    entry.checked++;
    if (!holds && entry.violations.length < VIOLATIONS_KEPT_MAX) entry.violations.push(violation());
  }

  /** All properties looked at, by name. */
  results(): CheckResult[] {
    return [...this.#checks].map(([name, check]) => ({ name, ...check }));
  }
}
