/** Keeps two servers from sharing an address by accident, which `SO_REUSEPORT` would allow. */
import { once } from "node:events";
import { createServer, type Server } from "node:net";
import { operatingSystem } from "#async/operating-system";

/** Gives all spellings of a bound address one key. The wildcard of IPv6 includes that of IPv4. */
export function addressKey(host: string, port: number): string {
  return `${host.replace(/^::ffff:/, "").replace(/^0\.0\.0\.0$/, "::")}:${port}`;
}

/**
 * Locks an address until the returned server is closed. The lock is an abstract Unix socket, so it
 * ends with its process, and belongs to the same network namespace as the port. Returns undefined
 * if this system shares no ports, or forbids such sockets.
 *
 * @throws Error with the code `EADDRINUSE` if the address is locked
 */
export async function lockAddress(host: string, port: number): Promise<Server | undefined> {
  if (!operatingSystem.sharesPorts) return undefined;
  const path = `\0stet/${addressKey(host, port)}`;
  const lock = createServer((socket) => socket.destroy()).unref();
  try {
    await once(lock.listen({ path, exclusive: true }), "listening");
    return lock;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "EADDRINUSE") throw error;
    return undefined;
  }
}
