import { type Authenticator, NEVER_MS } from "./identity.ts";

/**
 * Treats callers on the Unix socket as admins. Only the user of this process can open a socket in
 * the data directory.
 */
export const LOCAL_SOCKET: Authenticator = {
  identify: ({ connection }) =>
    connection.localPort === undefined
      ? { name: "socket", proof: "socket", roles: ["admin"], expiresAtMs: NEVER_MS }
      : undefined,
};
