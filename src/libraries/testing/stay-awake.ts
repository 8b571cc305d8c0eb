import process from "node:process";

/** Longer than any wait; its only purpose is that Node does not end. */
const LONG_MS = 2 ** 30;
/** Kinds of Node's resources that a process has without waiting for anything. */
const IDLE_KINDS = ["PipeWrap", "TTYWrap", "MessagePort", "TCPServerWrap"];

let ownTimers = 0;
/** Of all test servers. Over a connection to one of these, a test waits for its handlers. */
const ownPorts = new Set<readonly number[]>();

/** @returns what to call when the server has stopped */
export function noteOwnAddresses(urls: readonly string[]): () => void {
  const ports = urls.map((url) => Number(URL.parse(url)?.port));
  ownPorts.add(ports);
  return () => void ownPorts.delete(ports);
}

/**
 * Keeps the process alive until something is done. A test server by itself does not: a test that
 * fails before it stops its server has to end all the same.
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

/** Whether the process waits for a timer, a connection, a file or a child, which may end a step. */
export function hasPendingWork(): boolean {
  const ports = [...ownPorts].flat();
  const kinds = process.getActiveResourcesInfo().filter((kind) => !IDLE_KINDS.includes(kind));
  const { _getActiveHandles: handles } = process as {
    _getActiveHandles?(): { readonly remotePort?: number }[];
  };
  const own = handles?.().filter(({ remotePort = 0 }) => ports.includes(remotePort)) ?? [];
  return kinds.length > ownTimers + own.length;
}
