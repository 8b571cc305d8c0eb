/** The ports of a node. To add a port, add a row here and create a `Listener` with its name. */

/** The fixed properties of one port. */
interface PortRow {
  /** The name of the port's Unix socket in the data directory, as Restate's clients expect it. */
  readonly socketName: string;
  /** The setting that chooses another port number. */
  readonly setting: string;
  /** A new connection must start sending within this time. */
  readonly silenceMsMax: number;
  /** The share of the process's open-file limit that connections on one address may use. */
  readonly filesShare: number;
  readonly connectionsMin: number;
  readonly connectionsMax: number;
  /** The most listening sockets on one TCP address. Each accepts one connection per turn. */
  readonly socketsMax: number;
}

const FEW_CLIENTS = { filesShare: 0.1, connectionsMin: 8, connectionsMax: 4_096, socketsMax: 1 };

export const PORTS = {
  ingress: {
    socketName: "ingress.sock",
    setting: "ingress.bind-port",
    // Allow a long silence, since clients open connections ahead of their requests.
    silenceMsMax: 60_000,
    filesShare: 0.6,
    connectionsMin: 1,
    connectionsMax: 65_536,
    socketsMax: 16,
  },
  streams: {
    socketName: "streams.sock",
    setting: "streams.bind-address",
    silenceMsMax: 60_000,
    // The streams port is public, so cap its share of file descriptors to leave enough for the
    // other ports and the stores.
    filesShare: 0.15,
    connectionsMin: 1,
    connectionsMax: 65_536,
    socketsMax: 16,
  },
  admin: {
    socketName: "admin.sock",
    setting: "admin.bind-port",
    silenceMsMax: 10_000,
    ...FEW_CLIENTS,
  },
  node: {
    socketName: "fabric.sock",
    setting: "bind-port",
    silenceMsMax: 10_000,
    ...FEW_CLIENTS,
  },
} as const satisfies Readonly<Record<string, PortRow>>;

export type PortName = keyof typeof PORTS;
