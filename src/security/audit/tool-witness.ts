import { Socket } from "node:net";
import type { ToolCall, ToolCallAuditor } from "#cluster";
import { readConnectionInfo } from "#platform/listener/connection-info";
import type { Identity } from "#security/auth/identity";
import type { FindCertificateHolder } from "#security/tls/tool-roles";
import { printAuditFields } from "./audit-fields.ts";
import type { AuditLog } from "./audit-log.ts";
import { toolAuditFields } from "./tool-audit-fields.ts";

/** The identity of callers where no certificate is required. */
const ANYONE: Identity = { name: "anyone", proof: "open", roles: ["admin"] };

/**
 * Writes audit entries for the requests that `stet` commands send directly to the node port,
 * bypassing the admin API.
 */
export function createToolCallAuditor(
  log: AuditLog,
  findHolder: FindCertificateHolder,
): ToolCallAuditor {
  const identityOf = (connection: ToolCall["connection"]): Identity | undefined => {
    const holder = findHolder(connection);
    return holder && { name: holder.name, proof: "certificate", roles: holder.roles };
  };
  return {
    carryOut({ operation, connection, request }, run) {
      // Trust the request's dry-run flag: a service without dry runs has already refused any
      // request that sets it.
      const isDryRun = request["isDryRun"] === true;
      // Every `stet` command sends a dry run of provisioning to find a cluster member. Do not audit
      // it: a node with an audit log is already a member, and refuses it.
      const isProbe = isDryRun && operation.name === "cluster.provision";
      if (!log.isOn || isProbe) return run();
      const fields = { ...printAuditFields(toolAuditFields(operation.name, request)), isDryRun };
      const address = connectionInfoOf(connection).remoteAddress;
      const event = { operation, identity: identityOf(connection) ?? ANYONE, address };
      return log.record({ ...event, ...fields }, run, (outcome) =>
        "error" in outcome ? { error: codeOf(outcome.error) } : {},
      );
    },
    refused({ operation, connection }) {
      const credentials = { headers: {}, connection: connectionInfoOf(connection) };
      const identity = identityOf(connection);
      log.refuse({ operation, credentials, identity, code: "CALLER_REFUSED" });
    },
  };
}

function connectionInfoOf(connection: ToolCall["connection"]) {
  const address = { port: "node", localPort: undefined } as const;
  if (!(connection instanceof Socket)) return { ...address, remoteAddress: undefined };
  return readConnectionInfo(connection, { ...address, localPort: connection.localPort });
}

function codeOf(error: unknown): string {
  return String((error as { readonly code?: unknown }).code ?? "INTERNAL");
}
