import process from "node:process";

/** The interval of a timer that only keeps Node from exiting. It is longer than any wait. */
const LONG_MS = 2 ** 30;
/** The kinds of active resources that a process has even when it waits for nothing. */
const IDLE_KINDS = ["PipeWrap", "TTYWrap", "MessagePort", "TCPServerWrap"];

let ownTimers = 0;
/**
 * The ports of all test servers. Connections to them come from the test itself, so `hasPendingWork`
 * ignores them.
 */
const ownPorts = new Set<readonly number[]>();

/** Registers a test server's ports, and returns a function to call when the server has stopped. */
export function registerTestServerPorts(urls: readonly string[]): () => void {
  const ports = urls.map((url) => Number(URL.parse(url)?.port));
  ownPorts.add(ports);
  return () => void ownPorts.delete(ports);
}

/**
 * Keeps the process alive until `run` settles. A test server alone does not keep it alive, since a
 * test that fails before stopping its server must still exit.
 */
export async function stayAwake<T>(run: () => Promise<T>): Promise<T> {
  const timer = setInterval(() => undefined, LONG_MS);
  ownTimers++;
  try {
    return await run();
  } finally {
    clearInterval(timer);
    ownTimers--;
  }
}

/**
 * Returns whether the process waits for a timer, connection, file or child process, which may end a
 * step.
 */
export function hasPendingWork(): boolean {
  const ports = [...ownPorts].flat();
  const kinds = process.getActiveResourcesInfo().filter((kind) => !IDLE_KINDS.includes(kind));
  const { _getActiveHandles: handles } = process as {
    _getActiveHandles?(): { readonly remotePort?: number }[];
  };
  const own = handles?.().filter(({ remotePort = 0 }) => ports.includes(remotePort)) ?? [];
  return kinds.length > ownTimers + own.length;
}
