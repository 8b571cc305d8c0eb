/** The states of an invocation, as the API, the CLI and the console name them. */
export const INVOCATION_STATES = [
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

export type InvocationDisplayState = (typeof INVOCATION_STATES)[number];

/** The final states. */
export const ENDED_STATES: readonly InvocationDisplayState[] = [
  "succeeded",
  "failed",
  "cancelled",
  "killed",
];
/** The states that are not final. */
export const UNFINISHED_STATES: readonly InvocationDisplayState[] = INVOCATION_STATES.filter(
  (state) => !ENDED_STATES.includes(state),
);

/**
 * Maps each state word of a filter to its states. It includes words for groups of states, and the
 * status names of SQL and other tools.
 */
export const STATE_WORDS: ReadonlyMap<string, readonly InvocationDisplayState[]> = new Map<
  string,
  readonly InvocationDisplayState[]
>([
  ...INVOCATION_STATES.map((state) => [state, [state]] as const),
  ["unfinished", UNFINISHED_STATES],
  ["ended", ENDED_STATES],
  ["completed", ENDED_STATES],
  ["pending", ["queued"]],
  ["ready", ["queued"]],
  ["backing-off", ["failing"]],
  ["suspended", ["waiting"]],
]);
