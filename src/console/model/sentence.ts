/** What a page says first. */
export interface Sentence {
  /** What matters most. */
  readonly strong: string;
  readonly rest: string;
  readonly tone: "failing" | "failed" | "plain";
}

/** How loud the sentence about an invocation is. */
export function toneOf(state: string): Sentence["tone"] {
  if (state === "failed") return "failed";
  return state === "failing" || state === "paused" ? "failing" : "plain";
}
