import { ServerError } from "#core/errors/index";
import type { ConnectionInfo } from "#platform/listener/connection-info";
import type { NodeJoinRequest } from "#security/ca/authority";
import { JOIN_OPERATION } from "#security/permissions/node-pages";
import type { AuditLog } from "./audit-log.ts";

/** Records which nodes get a certificate, and who was refused one. */
export async function auditNodeJoin(
  log: AuditLog,
  { node, connection }: { readonly node: NodeJoinRequest; readonly connection: ConnectionInfo },
  admit: () => Promise<string | undefined>,
): Promise<string | undefined> {
  const target = node.name;
  try {
    const certificate = await admit();
    if (certificate === undefined) return undefined;
    const identity = { name: node.name, proof: "token", roles: [] } as const;
    const event = {
      operation: JOIN_OPERATION,
      identity,
      target,
      address: connection.remoteAddress,
    };
    // Audit a successful join without a rate limit, since it needs a token. Anyone can cause a
    // refused join, so those are rate limited below.
    return await log.record(
      event,
      () => certificate,
      () => ({}),
    );
  } catch (error) {
    if (error instanceof ServerError && [401, 403].includes(error.status)) {
      const credentials = { headers: {}, connection, target };
      log.refuse({ operation: JOIN_OPERATION, credentials, identity: undefined, code: error.code });
    }
    throw error;
  }
}
