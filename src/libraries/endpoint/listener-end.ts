import { connect } from "node:net";

/** Servers that hang up on silent clients must not be asked again and again. */
const SILENCE_MS_MIN = 1_000;

/**
 * Calls back once, when the process that listens at a URL ends: a connection that says nothing ends
 * with it. Returns what stops that.
 */
export function noticeEnd(url: string, onEnd: () => void): () => void {
  const { hostname, port, protocol } = new URL(url);
  const startedMs = performance.now();
  const host = hostname.replace(/^\[|\]$/g, "");
  const socket = connect(Number(port) || (protocol === "https:" ? 443 : 80), host);
  let timer: NodeJS.Timeout | undefined;
  socket.resume().on("error", () => undefined);
  socket.on("close", () => {
    const heldMs = performance.now() - startedMs;
    timer = setTimeout(onEnd, Math.max(0, SILENCE_MS_MIN - heldMs));
  });
  return () => {
    clearTimeout(timer);
    socket.removeAllListeners("close").destroy();
  };
}
