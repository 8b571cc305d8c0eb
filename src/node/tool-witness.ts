import { Socket } from "node:net";
import { TLSSocket } from "node:tls";
import type { AuditLog } from "#audit/audit-log";
import { printFacts } from "#audit/facts";
import { factsOfTool } from "#audit/tool-facts";
import type { ToolCall, ToolWitness } from "#cluster";
import type { Identity } from "#gate/identity";
import { readFacts } from "#listener/connection-facts";

/** Records what commands ask on the node port, past the admin API. */
export function toolWitness(log: AuditLog): ToolWitness {
  return {
    carryOut({ operation, connection, request }, run) {
      // Services without a dry run have refused the word.
      const isDryRun = request["isDryRun"] === true;
      // Every command asks this to find a member. A node with an audit log is one, and refuses it.
      const isProbe = isDryRun && operation.name === "cluster.provision";
      if (!log.isOn || isProbe) return run();
      const facts = { ...printFacts(factsOfTool(operation.name, request)), isDryRun };
      const address = factsOf(connection).remoteAddress;
      const event = { operation, identity: identityOf(connection), address };
      return log.record({ ...event, ...facts }, run, (outcome) =>
        "error" in outcome ? { error: codeOf(outcome.error) } : {},
      );
    },
    refused({ operation, connection }) {
      const credentials = { headers: {}, connection: factsOf(connection) };
      const identity = hasCertificate(connection) ? identityOf(connection) : undefined;
      log.refuse({ operation, credentials, identity, code: "CALLER_REFUSED" });
    },
  };
}

function factsOf(connection: ToolCall["connection"]) {
  const address = { port: "node", localPort: undefined } as const;
  if (!(connection instanceof Socket)) return { ...address, remoteAddress: undefined };
  return readFacts(connection, { ...address, localPort: connection.localPort });
}

/** The name in its certificate; anyone may ask where none is needed. */
function identityOf(connection: ToolCall["connection"]): Identity {
  if (!hasCertificate(connection)) return { name: "anyone", proof: "open", roles: ["admin"] };
  const { subject, subjectaltname = "" } = connection.getPeerCertificate();
  const name = subject?.CN ?? subjectaltname;
  return { name: [name].flat().join(" "), proof: "certificate", roles: ["admin"] };
}

function hasCertificate(connection: ToolCall["connection"]): connection is TLSSocket {
  return connection instanceof TLSSocket && connection.authorized;
}

function codeOf(error: unknown): string {
  return String((error as { readonly code?: unknown }).code ?? "INTERNAL");
}
