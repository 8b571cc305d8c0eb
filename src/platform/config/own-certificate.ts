import { join } from "node:path";
import { encodeFolderName } from "./leaf.ts";
import type { FileValues } from "./schema.ts";

/** Inputs from outside the configuration on which the node name and the TLS settings depend. */
export interface ConfigurationContext {
  /** Default of `node-name`. */
  readonly hostName: string;
  readonly production?: boolean | undefined;
  /** Whether a file exists. If this is omitted, no file is assumed to exist. */
  hasFile?(path: string): boolean;
}

/**
 * Returns the folder, beside a node's data, in which `stet access` keeps the node's certificate.
 */
export function accessFolderOf(values: Pick<FileValues, "base-dir" | "node-name">): string {
  return join(values["base-dir"], `${encodeFolderName(values["node-name"] ?? "")}.access`);
}

/**
 * A marker file that exists in the access folder while other nodes of the cluster lack a
 * certificate.
 */
export const PEERS_WITHOUT_TLS_FILE = "open-peers";

/**
 * Fills in the unset keys of `[tls]`. A node with a certificate from `stet access` uses TLS without
 * further settings, and trusts the authority that issued the certificate.
 */
export function resolveTlsDefaults(
  values: FileValues,
  { production, hasFile }: ConfigurationContext,
): FileValues {
  const { tls, admin } = values;
  const folder = accessFolderOf(values);
  const own = join(folder, "node.crt");
  const hasOwn = values["join-token"] !== undefined || hasFile?.(own) === true;
  const isOwn = tls["cert-file"] === undefined && tls["key-file"] === undefined && hasOwn;
  // Do not require TLS by default while other nodes lack a certificate, since this node would cut
  // itself off from them.
  const isEarly = () =>
    values["require-protection"] !== true &&
    hasFile?.(join(folder, PEERS_WITHOUT_TLS_FILE)) === true;
  const mode = tls.mode ?? (isOwn ? (production && !isEarly() ? "require" : "prefer") : "off");
  // A node with a certificate from `stet access` already belongs to a cluster. If it has no
  // addresses of other nodes to contact, it must not provision a new cluster by default.
  const isStray =
    isOwn &&
    values["metadata-client"].addresses.length === 0 &&
    values["join-token"] === undefined &&
    values.worker.snapshots.restore === "off";
  const isStrict = isOwn && mode === "require";
  const files = {
    "cert-file": own,
    "key-file": join(folder, "node.key"),
    "ca-files": [join(folder, "ca.crt"), ...tls["ca-files"]],
  };
  const names = tls["allowed-subject-names"];
  return {
    ...values,
    "auto-provision": values["auto-provision"] ?? (isStray ? false : undefined),
    tls: {
      ...tls,
      ...(isOwn ? files : {}),
      mode,
      "require-client-auth": tls["require-client-auth"] ?? isStrict,
      "allowed-subject-names": isOwn && names.length === 0 ? ["*"] : names,
    },
    admin: {
      ...admin,
      "require-tls": admin["require-tls"] ?? (isStrict && production === true),
    },
  };
}

/** Yields the missing or inconsistent TLS settings, each as a key and a message. */
export function* findTlsProblems({ tls, admin }: FileValues): Generator<readonly [string, string]> {
  if (tls.mode !== "off" && !(tls["cert-file"] && tls["key-file"])) {
    yield [
      "tls.mode",
      'needs a certificate: "stet access init" creates one for the first node, join-token gets ' +
        "one for the others, and tls.cert-file and tls.key-file name one of your own",
    ];
  }
  const hasAuthority = tls.mode !== "off" && tls["ca-files"].length > 0;
  if (Object.keys(admin["certificate-roles"]).length > 0 && !hasAuthority) {
    const text = "needs tls.mode and tls.ca-files: public authorities issue to everyone";
    yield ["admin.certificate-roles", text];
  }
  if (!tls["require-client-auth"]) return;
  if (tls["ca-files"].length === 0) {
    const text = "must not be empty with require-client-auth: public authorities issue to everyone";
    yield ["tls.ca-files", text];
  }
  if (tls["allowed-subject-names"].length === 0) {
    const text = 'must not be empty with require-client-auth; "*" accepts all certificates';
    yield ["tls.allowed-subject-names", text];
  }
}
