/** Keeps two servers from sharing an address by accident, which `SO_REUSEPORT` would allow. */
import { once } from "node:events";
import { createServer, type Server } from "node:net";
import { operatingSystem } from "#async/operating-system";

/**
 * Locks an address until the returned server is closed. The lock is an abstract Unix socket, so it
 * ends with its process, and belongs to the same network namespace as the port. Returns undefined
 * if this system shares no ports, or forbids such sockets.
 *
 * @throws Error with the code `EADDRINUSE` if the address is locked
 */
export async function lockAddress(host: string, port: number): Promise<Server | undefined> {
  if (!operatingSystem.sharesPorts) return undefined;
  // The wildcard of IPv6 includes that of IPv4, so they are one address.
  const path = `\0stet/${host === "0.0.0.0" ? "::" : host}:${port}`;
  const lock = createServer((socket) => socket.destroy()).unref();
  try {
    await once(lock.listen({ path, exclusive: true }), "listening");
    return lock;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "EADDRINUSE") throw error;
    return undefined;
  }
}
