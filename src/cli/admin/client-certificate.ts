import type { SecureContextOptions } from "node:tls";
import type { EnvironmentVariables } from "./admin-address.ts";

/**
 * Returns TLS options with the user's client certificate, and any authorities to trust beside the
 * default ones.
 * @throws Error that names the file and its problem
 */
export async function loadClientTlsOptions(
  variables: EnvironmentVariables,
): Promise<SecureContextOptions> {
  const [{ readToolCredentials }, { tlsOptionsOf }, { getCACertificates }] = await Promise.all([
    import("#security/tls/tool-credentials"),
    import("#security/tls/credentials"),
    import("node:tls"),
  ]);
  const own = tlsOptionsOf(readToolCredentials(variables));
  return own.ca === undefined ? own : { ...own, ca: [...getCACertificates("default"), ...own.ca] };
}
