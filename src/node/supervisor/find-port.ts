import { once } from "node:events";
import { createServer } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import type { ListenerConfiguration } from "#platform/config/index";
import { type Listenable, Port } from "#platform/listener/port";
import type { PortName } from "#platform/listener/ports";

/** The most attempts to bind the port, since a previous process may need a moment to free it. */
const TRIES_MAX = 10;
const PAUSE_MS = 100;

/**
 * Checks that no other process listens on a port, and picks a free port if it is 0. Without this
 * check, a second server could join the nodes that share the port, and silently take half of the
 * connections.
 */
export async function checkOrPickPort(
  name: PortName,
  listener: ListenerConfiguration,
): Promise<number> {
  let found = listener.port;
  const probe: Listenable = {
    async listen(address) {
      const server = createServer().listen(address);
      await once(server, "listening");
      const bound = server.address();
      if (typeof bound === "object" && bound !== null) found = bound.port;
      server.close();
      await once(server, "close");
      return address;
    },
  };
  for (let tries = 1; ; tries++) {
    try {
      await new Port(name, listener, probe).openTcp();
      return found;
    } catch (error) {
      const { code } = ((error as Error).cause ?? {}) as NodeJS.ErrnoException;
      if (code !== "EADDRINUSE" || tries === TRIES_MAX) throw error;
      await sleep(PAUSE_MS);
    }
  }
}
