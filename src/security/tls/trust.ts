import type { PeerCertificate } from "node:tls";
import { fitsPattern } from "#base/fits-pattern";
import type { Trust } from "#cluster";
import { rolesIn } from "#security/permissions/certificate-roles";

/** Names that certificates may have; `*` stands for any text. */
export interface AllowedNames {
  /** Those of nodes; tools may have them as well. */
  readonly nodes: readonly string[];
  readonly tools: readonly string[];
}

/** What a certificate for servers names as its purpose; nodes are servers and clients. */
export const SERVER_PURPOSE = "1.3.6.1.5.5.7.3.1";

/** Tells whose certificate it is, if an authority of the cluster has issued it. */
export function createTrust(allowed: AllowedNames): (certificate: PeerCertificate) => Trust {
  const { nodes, tools } = allowed;
  // A name in full says more than a pattern of the nodes that fits it.
  const namedTools = tools.filter((name) => !name.includes("*") && !nodes.includes(name));
  return (certificate) => {
    const names = namesOf(certificate);
    const isAmong = (patterns: readonly string[]) =>
      names.some((name) =>
        patterns.some((each) => fitsPattern(each.toLowerCase(), name.toLowerCase())),
      );
    if (isAmong(namedTools)) return "tool";
    if (isAmong(nodes)) return isForClientsOnly(certificate) ? "tool" : "node";
    if (isAmong(tools)) return "tool";
    const own = names.join(", ");
    return { refusal: `tls.allowed-subject-names has no pattern for its certificate (${own})` };
  };
}

/** Whether a certificate cannot be that of a node: it is not for servers, or it carries a role. */
export function isForClientsOnly({ ext_key_usage: purposes, subject }: PeerCertificate): boolean {
  return purposes?.includes(SERVER_PURPOSE) === false || rolesIn(subject?.OU) !== undefined;
}

/** The common name and the alternative ones. */
export function namesOf({ subject, subjectaltname = "" }: PeerCertificate): readonly string[] {
  const common = [subject?.CN ?? []].flat();
  const others = subjectaltname.split(", ").map((name) => name.replace(/^[A-Za-z ]+:/, ""));
  return [...common, ...others.filter((name) => name !== "")];
}
