/** Kinds of steps, as the console's API names them. Pages read this file as well. */

interface StepKindFacts {
  /** What pages call it, if they have another word. */
  readonly word?: string;
  /** The handler itself does nothing meanwhile. */
  readonly waits?: true;
  /** What it does with values of the state. */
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
  /** Came from outside. */
  signal: { waits: true },
  cancel: {},
  /** Written by a later version. */
  other: {},
} as const satisfies Readonly<Record<string, StepKindFacts>>;

export type StepKind = keyof typeof STEP_KINDS;

/** What pages know of a kind; a later server may send more kinds. */
export function factsOfKind(kind: string): StepKindFacts {
  return (STEP_KINDS as Readonly<Record<string, StepKindFacts>>)[kind] ?? {};
}
