import type { SecureContextOptions } from "node:tls";
import type { Variables } from "./admin-address.ts";

/**
 * The certificate of whoever calls the command, and the authorities that they trust beside the
 * usual ones.
 *
 * @throws Error that names the file and what is wrong with it
 */
export async function ownCertificate(variables: Variables): Promise<SecureContextOptions> {
  const [{ readToolCredentials }, { tlsOptionsOf }, { getCACertificates }] = await Promise.all([
    import("#security/tls/tool-credentials"),
    import("#security/tls/credentials"),
    import("node:tls"),
  ]);
  const own = tlsOptionsOf(readToolCredentials(variables));
  return own.ca === undefined ? own : { ...own, ca: [...getCACertificates("default"), ...own.ca] };
}
