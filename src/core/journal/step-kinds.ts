/** The kinds of steps, as the admin API names them for the console, which imports this file too. */

interface StepKindTraits {
  /** The label that the console shows, if it differs from the name of the kind. */
  readonly word?: string;
  /** The handler is idle while the step is pending. */
  readonly waits?: true;
  /** Whether the step reads or writes state values. */
  readonly state?: "reads" | "writes";
}

export const STEP_KINDS = {
  input: {},
  output: {},
  run: {},
  call: { waits: true },
  send: {},
  sleep: { waits: true },
  attach: { word: "attach to", waits: true },
  "peek-output": { word: "look at" },
  "get-state": { word: "read", state: "reads" },
  "get-state-keys": { word: "read keys" },
  "set-state": { word: "write", state: "writes" },
  "clear-state": { word: "clear", state: "writes" },
  "clear-all-state": { word: "clear all", state: "writes" },
  "get-promise": { word: "promise", waits: true },
  "peek-promise": { word: "look at" },
  "complete-promise": { word: "complete" },
  "complete-awakeable": { word: "complete" },
  "send-signal": { word: "signal to" },
  /** A signal that arrived from outside the invocation. */
  signal: { waits: true },
  cancel: {},
  /** An entry that a later version wrote. */
  other: {},
} as const satisfies Readonly<Record<string, StepKindTraits>>;

export type StepKind = keyof typeof STEP_KINDS;

/** Returns the traits of a step kind. Unknown kinds, which a newer server may send, have none. */
export function traitsOfStepKind(kind: string): StepKindTraits {
  return (STEP_KINDS as Readonly<Record<string, StepKindTraits>>)[kind] ?? {};
}
