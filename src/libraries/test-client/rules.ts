/** The limits of a flow-control rule, with the same names as in a rules file. */
export interface TestRule {
  readonly concurrency?: number;
  /** Rate limits, such as `500/1m` or `200000tokens/1m`. */
  readonly rates?: readonly string[];
  readonly burst?: readonly string[];
  /** Budgets, such as `5000000tokens/1d`. */
  readonly budgets?: readonly string[];
  readonly time_zone?: string;
  readonly weight?: number;
  readonly max_waiting?: number;
  readonly drop?: "newest" | "oldest";
  readonly max_wait?: string;
  readonly when_spent?: "wait" | "refuse";
  readonly hold?: "running" | "until-end";
  readonly back_off_on?: readonly string[];
  /** The units that permits use under this rule, unless the code declares them. */
  readonly permit_units?: readonly string[];
}

/** Rules by their patterns, such as `{ "openai/*": { rates: ["500/1m"] } }`. */
export type TestRules = Readonly<Record<string, TestRule>>;
