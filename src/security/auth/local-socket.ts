import { type Authenticator, NEVER_EXPIRES_MS } from "./identity.ts";

/**
 * Treats callers on the Unix socket as admins. Only the user of this process can open a socket in
 * the data directory.
 */
export const UNIX_SOCKET_AUTHENTICATOR: Authenticator = {
  identify: ({ connection }) =>
    connection.localPort === undefined
      ? { name: "socket", proof: "socket", roles: ["admin"], expiresAtMs: NEVER_EXPIRES_MS }
      : undefined,
};
