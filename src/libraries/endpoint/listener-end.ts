import { connect } from "node:net";

/**
 * The minimum time before `onEnd` is called, so that a server that closes idle connections is not
 * polled in a tight loop.
 */
const SILENCE_MS_MIN = 1_000;

/**
 * Holds an idle connection to a URL, to detect when the process that listens there exits. Calls
 * `onEnd` once when the connection closes or fails, which may also happen while the process still
 * runs. Returns a function that stops watching.
 */
export function watchServerExit(url: string, onEnd: () => void): () => void {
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
