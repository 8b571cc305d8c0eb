import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import type { ListenerConfiguration, StetConfiguration } from "#platform/config/index";
import { addressKey, lockAddress } from "#platform/listener/address-lock";
import { type Listenable, Port } from "#platform/listener/port";
import type { PortName } from "#platform/listener/ports";

/** The most attempts to bind the port, since a previous process may need a moment to free it. */
const TRIES_MAX = 10;
const PAUSE_MS = 100;

/**
 * Returns the ports of the machine's nodes, after it has found them free. They stay locked against
 * other servers until `locks` is disposed.
 *
 * @throws Error if one is taken
 */
export async function checkOrPickPorts(configuration: StetConfiguration, locks: DisposableStack) {
  const { ingress, streams, node } = configuration;
  // The machine's own ports also have to differ where the system has no locks.
  const own = new Set<string>();
  const claim = async ({ address, port }: AddressInfo): Promise<void> => {
    const key = addressKey(address, port);
    if (own.has(key)) throw Object.assign(new Error(`${key} is taken`), { code: "EADDRINUSE" });
    const lock = await lockAddress(address, port);
    locks.defer(() => lock?.close());
    own.add(key);
  };
  return {
    ingressPort: await checkOrPickPort("ingress", ingress.listener, claim),
    streamsPort: streams.listener && (await checkOrPickPort("streams", streams.listener, claim)),
    nodePort: await checkOrPickPort("node", node.listener, claim),
  };
}

/**
 * Checks that no other process listens on a port, and picks a free port if it is 0. Without this
 * check, a second server could join the nodes that share the port, and silently take half of the
 * connections.
 */
async function checkOrPickPort(
  name: PortName,
  listener: ListenerConfiguration,
  claim: (bound: AddressInfo) => Promise<void>,
): Promise<number> {
  let found = listener.port;
  const probe: Listenable = {
    async listen(address) {
      const server = createServer().listen(address);
      await once(server, "listening");
      try {
        const bound = server.address() as AddressInfo;
        await claim(bound);
        found = bound.port;
      } finally {
        server.close();
      }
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
