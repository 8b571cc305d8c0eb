/** Opens the listening sockets of one address. */
import { once } from "node:events";
import { createServer, type Server, type Socket } from "node:net";
import { operatingSystem } from "#async/operating-system";
import { lockAddress } from "./address-lock.ts";

/** An address to listen on: a TCP address, or the path of a Unix socket. */
export type ListenAddress =
  | {
      readonly host: string;
      readonly port: number;
      /** If true, the nodes of this machine share the port, and their parent has found it free. */
      readonly reusePort?: boolean;
      /** If true, neither the listener nor its connections keep the process alive. */
      readonly isBackground?: boolean;
    }
  | { readonly path: string };

export type BoundAddress = ListenAddress;

export const BACKLOG = 1_024;

export interface ListeningSocketsOptions {
  /** The number of sockets on a TCP address, where the system lets them share it. */
  readonly count: number;
  /** Gets each socket that is opened. The caller closes them, also after a failure. */
  onCreated(server: Server): void;
  onConnection(socket: Socket): void;
}

/**
 * Node accepts one connection per listening socket and turn of the event loop. On a busy node, a
 * heartbeat could wait behind a burst of connections until its step has timed out. So several
 * sockets share the address, and the kernel spreads the connections among them.
 *
 * @throws Error of the system if the address cannot be bound
 */
export async function openListeningSockets(
  address: ListenAddress,
  { count, onCreated, onConnection }: ListeningSocketsOptions,
): Promise<BoundAddress> {
  const isBackground = "isBackground" in address && address.isBackground === true;
  const listen = async (where: ListenAddress): Promise<Server> => {
    const server = createServer({ noDelay: true, allowHalfOpen: true }, (socket) =>
      onConnection(isBackground ? socket.unref() : socket),
    );
    onCreated(isBackground ? server.unref() : server);
    // In a worker of `node:cluster`, a socket that is not exclusive would close too late.
    await once(server.listen({ ...where, backlog: BACKLOG, exclusive: true }), "listening");
    return server;
  };
  const first = await listen(address);
  const found = first.address();
  if (found === null || typeof found === "string") return address;
  const bound = { host: found.address, port: found.port };
  if (!operatingSystem.sharesPorts || count <= 1) return bound;
  const shared = { ...bound, reusePort: true };
  if (!("reusePort" in address && address.reusePort === true)) {
    // The first socket has proved that no other server listens here, which sharing would hide.
    const lock = await lockAddress(bound.host, bound.port);
    if (lock === undefined) return bound;
    onCreated(lock);
    first.close();
    try {
      await listen(shared);
    } catch {
      // A sandbox may lack the option. Any other failure happens again here.
      await listen(bound);
      return bound;
    }
  }
  for (let open = 1; open < count; open++) await listen(shared);
  return bound;
}
