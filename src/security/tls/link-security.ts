import { isIP, type Socket } from "node:net";
import { checkServerIdentity, connect, TLSSocket } from "node:tls";
import { isLoopback } from "#base/loopback";
import type { LinkSecurity } from "#cluster";
import type { NodeCertificates } from "./certificates.ts";
import { tlsOptionsOf } from "./credentials.ts";
import {
  createCertificateHolderFinder,
  findRoleRefusal,
  type ToolRolesOptions,
} from "./tool-roles.ts";
import { createPeerClassifier } from "./trust.ts";

/** The options for authentication between nodes. */
export interface LinkSecurityOptions extends ToolRolesOptions {
  readonly certificates: Pick<NodeCertificates, "current"> &
    Partial<Pick<NodeCertificates, "revocations">>;
  /** Whether every connection is encrypted, even to addresses without `https://`. */
  readonly isRequired: boolean;
  /** Whether peers must present a certificate with an allowed name. */
  readonly requiresCertificate: boolean;
}

/** Encrypts connections between nodes, and decides which peers to trust. */
export function createLinkSecurity(options: LinkSecurityOptions): LinkSecurity {
  const { certificates, isRequired, requiresCertificate } = options;
  const trustIn = createPeerClassifier(options.allowedNames);
  const findHolder = createCertificateHolderFinder(options);
  return {
    protect(address) {
      if (!isRequired && !address.startsWith("https://")) return undefined;
      const host = hostOf(address);
      return (socket) => {
        const { promise, resolve, reject } = Promise.withResolvers<Socket>();
        const secured = connect({
          socket,
          ...tlsOptionsOf(certificates.current),
          ...(isIP(host) === 0 ? { servername: host } : {}),
          ALPNProtocols: ["h2"],
          checkServerIdentity: (_host, certificate) => {
            const trust = trustIn(certificate);
            if (trust === "tool") return new Error("Its certificate is for tools, not for nodes");
            // Skip the host name check for a loopback address: nodes on the same machine connect
            // through it, and no certificate lists it.
            if (trust === "node" || isLoopback(host)) return undefined;
            return checkServerIdentity(host, certificate);
          },
        });
        secured.once("secureConnect", () => {
          const isTrusted = certificates.revocations?.admit(secured) ?? true;
          if (isTrusted) resolve(secured);
          else reject(new Error("Its certificate is revoked"));
        });
        secured.once("error", reject);
        return promise;
      };
    },
    trust(connection) {
      if (!requiresCertificate) return "node";
      if (!(connection instanceof TLSSocket)) return { refusal: "it does not use TLS" };
      if (connection.authorized) return trustIn(connection.getPeerCertificate());
      const reason = String(connection.authorizationError ?? "it shows none");
      return { refusal: `its certificate is not accepted: ${reason}` };
    },
    refusalOf(operation, connection) {
      const holder = findHolder(connection);
      return holder && findRoleRefusal(holder, operation);
    },
  };
}

function hostOf(address: string): string {
  const { hostname } = new URL(address.includes("://") ? address : `https://${address}`);
  return hostname.replace(/^\[|\]$/g, "");
}
