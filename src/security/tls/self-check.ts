/** Warns operators if other nodes will not accept this node's certificate. */
import { isIPv6, type Socket } from "node:net";
import { duplexPair } from "node:stream";
import { createServer, type TLSSocket } from "node:tls";
import type { Logger } from "#base/logger";
import type { Conditions } from "#core/conditions/condition-table";
import { trustSystemCertificates } from "#platform/outbound/index";
import type { NodeCertificates } from "./certificates.ts";
import { type TlsCredentials, tlsOptionsOf } from "./credentials.ts";
import { createLinkSecurity, type LinkSecurityOptions } from "./link-security.ts";

/**
 * The requirements that other nodes have for a certificate, assuming that they have this node's
 * settings.
 */
export interface CertificateRequirements
  extends Pick<LinkSecurityOptions, "requiresCertificate" | "allowedNames"> {
  /**
   * The host name under which other nodes reach this node, or undefined if the settings do not say.
   */
  readonly host: string | undefined;
}

export interface SelfCheckOptions extends CertificateRequirements {
  readonly refreshIntervalMs: number;
  /** The value of the setting `tls.mode`. */
  readonly mode: string;
  /**
   * The process's environment variables, which determine the authorities that the system trusts.
   */
  readonly variables: Readonly<Record<string, string | undefined>>;
  readonly logger: Logger;
  readonly conditions: Conditions;
}

/** Advice for OpenSSL's most frequent verification errors. */
const ADVICE: readonly (readonly [RegExp, string])[] = [
  [
    /ISSUER_CERT|LEAF_SIGNATURE|SELF_SIGNED/,
    "Its chain leads to no trusted authority: add the intermediate certificates to " +
      "tls.cert-file, or the authority to tls.ca-files",
  ],
  [
    /INVALID_PURPOSE|CERT_REJECTED/,
    "Nodes are servers, and with tls.require-client-auth also clients: the certificate and its " +
      "issuers have to allow that (extendedKeyUsage=serverAuth,clientAuth)",
  ],
];

/**
 * Checks this node's certificate immediately, after each change of its files, and periodically
 * while the check fails.
 */
export async function watchOwnCertificateAcceptance(
  certificates: Pick<NodeCertificates, "current" | "follow">,
  options: SelfCheckOptions,
): Promise<void> {
  const { mode, requiresCertificate, logger, conditions } = options;
  if (certificates.current.ca === undefined) trustSystemCertificates(options.variables);
  let again: NodeJS.Timeout | undefined;
  let checked = Promise.resolve();
  const check = (): void => {
    checked = checked.then(async () => {
      clearTimeout(again);
      const refusal = await findCertificateRefusal(certificates.current, options);
      // In the mode `allow`, only log a warning: other nodes do not use TLS with this node yet, and
      // the certificate may be meant only for clients.
      if (mode === "allow" && !requiresCertificate) {
        const text = 'With tls.mode = "prefer", other nodes would not accept this certificate';
        if (refusal !== undefined) logger.warn(text, { reason: refusal });
        return;
      }
      conditions.replace(
        "CERTIFICATE_NOT_ACCEPTED",
        refusal === undefined ? [] : [{ detail: refusal }],
      );
      // Check again later, since a certificate may not be valid yet.
      if (refusal !== undefined) again = setTimeout(check, options.refreshIntervalMs).unref();
    });
  };
  certificates.follow(check);
  await checked;
}

/**
 * Returns the reason why other nodes would refuse this certificate, if any. The node connects to
 * itself in memory, so that the same code decides as for real connections.
 */
export async function findCertificateRefusal(
  current: TlsCredentials,
  { host = "localhost", ...demands }: CertificateRequirements,
): Promise<string | undefined> {
  const security = createLinkSecurity({ ...demands, certificates: { current }, isRequired: true });
  const [near, far] = duplexPair();
  try {
    const connect = security.protect(isIPv6(host) ? `[${host}]` : host);
    const asks = { requestCert: true, rejectUnauthorized: false };
    const server = createServer({ ...tlsOptionsOf(current), ...asks });
    const accept = () =>
      new Promise<TLSSocket>((resolve, reject) => {
        server.on("secureConnection", (socket) => resolve(socket.on("error", reject)));
        server.on("tlsClientError", reject).emit("connection", far);
      });
    const [, connection] = await Promise.all([connect?.(near as Socket), accept()]);
    const trust = security.trust(connection);
    if (trust === "node") return undefined;
    return withAdvice(trust === "tool" ? "its certificate is for tools" : trust.refusal);
  } catch (error) {
    const { message, code } = error as NodeJS.ErrnoException;
    return withAdvice(code === undefined ? message : `${message} (${code})`);
  } finally {
    near.destroy();
    far.destroy();
  }
}

function withAdvice(reason: string): string {
  const advice = ADVICE.find(([pattern]) => pattern.test(reason))?.[1];
  return advice === undefined ? reason : `${reason}. ${advice}`;
}
