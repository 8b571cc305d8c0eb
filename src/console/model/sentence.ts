/** The summary sentence at the top of a page. */
export interface Sentence {
  /** The most important part, which is emphasized. */
  readonly strong: string;
  readonly rest: string;
  readonly tone: "failing" | "failed" | "plain";
}

/** Returns the tone, which sets the colour, for the sentence about an invocation in this state. */
export function sentenceToneOf(state: string): Sentence["tone"] {
  if (state === "failed") return "failed";
  return state === "failing" || state === "paused" ? "failing" : "plain";
}
