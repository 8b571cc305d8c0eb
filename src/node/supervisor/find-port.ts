import { once } from "node:events";
import { createServer } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import type { ListenerConfiguration, StetConfiguration } from "#platform/config/index";
import { type Listenable, Port } from "#platform/listener/port";
import { PORTS, type PortName } from "#platform/listener/ports";

/** The most attempts to bind the port, since a previous process may need a moment to free it. */
const TRIES_MAX = 10;
const PAUSE_MS = 100;

/**
 * Returns the ports of the machine's nodes, after it has found them free.
 *
 * @throws Error if one is taken, or if the ingress and the streams port would share an address
 */
export async function checkOrPickPorts({ ingress, streams, node }: StetConfiguration) {
  const calls = await checkOrPickPort("ingress", ingress.listener);
  const reads = streams.listener && (await checkOrPickPort("streams", streams.listener));
  if (calls.host !== undefined && calls.host === reads?.host && calls.port === reads.port) {
    throw new Error(
      `The streams port has the address of the ingress, ${calls.host}:${calls.port}. ` +
        `Choose another with "${PORTS.streams.setting}"`,
    );
  }
  const { port: nodePort } = await checkOrPickPort("node", node.listener);
  return { ingressPort: calls.port, streamsPort: reads?.port, nodePort };
}

/**
 * Checks that no other process listens on a port, and picks a free port if it is 0. Without this
 * check, a second server could join the nodes that share the port, and silently take half of the
 * connections.
 */
async function checkOrPickPort(name: PortName, listener: ListenerConfiguration) {
  let found: { readonly host?: string; readonly port: number } = { port: listener.port };
  const probe: Listenable = {
    async listen(address) {
      const server = createServer().listen(address);
      await once(server, "listening");
      const bound = server.address();
      if (typeof bound === "object" && bound !== null)
        found = { host: bound.address, port: bound.port };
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
