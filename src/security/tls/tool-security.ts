import type { LinkSecurity } from "#cluster";
import { trustSystemCertificates } from "#platform/outbound/index";
import { createLinkSecurity } from "./link-security.ts";
import { readToolCredentials } from "./tool-credentials.ts";

/**
 * Returns the link security with which commands connect to the node port. They use TLS for
 * `https://` addresses, and for all addresses if they have a certificate. The certificate comes
 * from the same environment variables as the server's (`STET_TLS__CERT_FILE` and so on).
 * @throws Error that names the file and what is wrong with it
 */
export function createToolLinkSecurity(
  environment: Readonly<Record<string, string | undefined>>,
): LinkSecurity {
  const current = readToolCredentials(environment);
  const security = createLinkSecurity({
    certificates: { current },
    isRequired: current.cert !== undefined,
    requiresCertificate: false,
    allowedNames: { nodes: [], tools: [] },
  });
  return {
    ...security,
    protect(address) {
      const secure = security.protect(address);
      if (secure !== undefined && current.ca === undefined) trustSystemCertificates(environment);
      return secure;
    },
  };
}
