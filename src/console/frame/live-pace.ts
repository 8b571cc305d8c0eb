/** The pause between a response with live data and the next long poll. */
export const LIVE_POLL_PAUSE_MS = 500;
