/** What an invocation is doing, or how it has ended: the same word everywhere. */
export const STATES = [
  /** Waits for its key, for a limit, or for a place to run. */
  "queued",
  /** Waits for its time. */
  "scheduled",
  "running",
  /** The last attempt has failed; there is another one, now or later. */
  "failing",
  /** Waits for something outside: a timer, a call, a promise. */
  "waiting",
  /** Waits until it is resumed. */
  "paused",
  "succeeded",
  "failed",
  "cancelled",
  "killed",
] as const;

export type State = (typeof STATES)[number];

/** States after which nothing happens any more. */
export const ENDED: readonly State[] = ["succeeded", "failed", "cancelled", "killed"];
/** All others. */
export const UNFINISHED: readonly State[] = STATES.filter((state) => !ENDED.includes(state));

/** Words that stand for several states, and those of SQL and of other tools. */
export const STATE_WORDS: ReadonlyMap<string, readonly State[]> = new Map<string, readonly State[]>(
  [
    ...STATES.map((state) => [state, [state]] as const),
    ["unfinished", UNFINISHED],
    ["ended", ENDED],
    ["completed", ENDED],
    ["pending", ["queued"]],
    ["ready", ["queued"]],
    ["backing-off", ["failing"]],
    ["suspended", ["waiting"]],
  ],
);
