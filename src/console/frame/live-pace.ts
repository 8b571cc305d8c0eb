/** Between an answer that changes and the question for the next, which waits for a change. */
export const LIVE_MS = 500;
