/** The states of an invocation, as the API, the CLI and the console name them. */
export const STATES = [
  /** Waits for its key, for a limit, or for a free execution slot. */
  "queued",
  /** Waits for its start time. */
  "scheduled",
  "running",
  /** The last attempt failed, and a retry is running or scheduled. */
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

/** The final states. */
export const ENDED: readonly State[] = ["succeeded", "failed", "cancelled", "killed"];
/** The states that are not final. */
export const UNFINISHED: readonly State[] = STATES.filter((state) => !ENDED.includes(state));

/**
 * Maps each state word of a filter to its states. It includes words for groups of states, and the
 * status names of SQL and other tools.
 */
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
