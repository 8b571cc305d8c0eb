import { once } from "node:events";
import { createServer, type Server } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import type { ListenerConfiguration, StetConfiguration } from "#platform/config/index";
import { type Listenable, Port } from "#platform/listener/port";
import type { PortName } from "#platform/listener/ports";

/** The most attempts to bind the port, since a previous process may need a moment to free it. */
const TRIES_MAX = 10;
const PAUSE_MS = 100;

/**
 * Checks that nothing else listens on the ports, and picks a free one for each that is 0. Without
 * this check, a second server could join the nodes that share a port, and silently take half of the
 * connections. So could the streams port join the ingress, which is why all are held at once.
 */
export async function checkOrPickPorts({ ingress, streams, node }: StetConfiguration) {
  const held: Server[] = [];
  try {
    return {
      ingressPort: await hold("ingress", ingress.listener, held),
      streamsPort: streams.listener && (await hold("streams", streams.listener, held)),
      nodePort: await hold("node", node.listener, held),
    };
  } finally {
    await Promise.all(held.map((server) => once(server.close(), "close")));
  }
}

async function hold(name: PortName, listener: ListenerConfiguration, held: Server[]) {
  let found = listener.port;
  const probe: Listenable = {
    async listen(address) {
      const server = createServer((socket) => socket.destroy()).listen(address);
      await once(server, "listening");
      const bound = server.address();
      if (typeof bound === "object" && bound !== null) found = bound.port;
      held.push(server);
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
