import type { LinkSecurity } from "#cluster";
import { createLinkSecurity } from "./link-security.ts";
import { readToolCredentials } from "./tool-credentials.ts";

/**
 * How commands talk to the port for nodes: with TLS to `https://` addresses, and with the
 * certificate that the variables of the server name (`STET_TLS__CERT_FILE` and so on).
 *
 * @throws Error that names the file and what is wrong with it
 */
export function toolSecurity(
  environment: Readonly<Record<string, string | undefined>>,
): LinkSecurity {
  const current = readToolCredentials(environment);
  return createLinkSecurity({
    certificates: { current },
    isRequired: current.cert !== undefined,
    requiresCertificate: false,
    allowedNames: { nodes: [], tools: [] },
  });
}
