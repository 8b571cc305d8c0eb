/** The ports of a node. A further one is a row here, and a `Listener` that is told its name. */

/** What differs between ports before anything is served. */
interface PortRow {
  /** Its Unix socket in the data directory, as clients of the original know it. */
  readonly socketName: string;
  /** The setting that chooses another port number. */
  readonly setting: string;
  /** Time in which a connection must begin to speak, in milliseconds. */
  readonly silenceMsMax: number;
  /** Part of the files that the process may open, for connections on one address. */
  readonly filesShare: number;
  readonly connectionsMin: number;
  readonly connectionsMax: number;
}

const FEW_CLIENTS = { filesShare: 0.1, connectionsMin: 8, connectionsMax: 4_096 };

export const PORTS = {
  ingress: {
    socketName: "ingress.sock",
    setting: "ingress.bind-port",
    // Clients open connections ahead of their requests.
    silenceMsMax: 60_000,
    filesShare: 0.6,
    connectionsMin: 1,
    connectionsMax: 65_536,
  },
  streams: {
    socketName: "streams.sock",
    setting: "streams.bind-address",
    silenceMsMax: 60_000,
    // Strangers reach it, and must leave files for the other ports and the stores.
    filesShare: 0.15,
    connectionsMin: 1,
    connectionsMax: 65_536,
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
