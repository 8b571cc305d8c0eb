/** Longer than any wait; its only purpose is that Node does not end. */
const LONG_MS = 2 ** 30;

/**
 * Keeps the process alive until something is done. A test server by itself does not: a test that
 * fails before it stops its server has to end all the same.
 */
export async function stayAwake<T>(run: () => Promise<T>): Promise<T> {
  const timer = setInterval(() => undefined, LONG_MS);
  try {
    return await run();
  } finally {
    clearInterval(timer);
  }
}
