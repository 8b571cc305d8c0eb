/** Builds certificate chains, and finds certificates that expire soon. */
import type { X509Certificate } from "node:crypto";
import { hasIssued } from "#security/ca/authorities";

/**
 * Warn at most this long before a certificate expires. An earlier warning could precede routine
 * renewal: some certificates last 90 days, and are renewed after 60.
 */
const WARNING_MS_MAX = 14 * 86_400_000;
/**
 * Warn only in the last fifth of the lifetime, since cert-manager and the cluster's own authority
 * renew when a third is left.
 */
const WARNING_SHARE = 1 / 5;

/**
 * Returns a certificate followed by its known issuers. Trusted issuers are preferred, as in TLS.
 */
export function certificateChainOf(
  own: X509Certificate,
  intermediates: readonly X509Certificate[],
  authorities: readonly X509Certificate[] = [],
): readonly X509Certificate[] {
  const chain = [own];
  for (let last = own; !hasIssued(last, last);) {
    const issuerAmong = (candidates: readonly X509Certificate[]) =>
      candidates
        .filter((each) => !chain.includes(each) && hasIssued(each, last))
        .sort((a, b) => endOf(b) - endOf(a))[0];
    const isTrusted = authorities.includes(last);
    const issuer = issuerAmong(authorities) ?? (isTrusted ? undefined : issuerAmong(intermediates));
    if (issuer === undefined) break;
    chain.push(issuer);
    last = issuer;
  }
  return chain;
}

/**
 * Returns the certificate that expires first, if it expires soon. It checks this node's chain, and
 * the other trusted authorities unless they have already expired or were renewed.
 *
 * @param certificates this node's certificate, followed by its intermediates
 */
export function findExpiringCertificate(
  [own, ...intermediates]: readonly X509Certificate[],
  authorities: readonly X509Certificate[],
  nowMs: number,
): X509Certificate | undefined {
  if (own === undefined) return undefined;
  const isNear = (each: X509Certificate) => {
    const lifetimeMs = Math.max(lifetimeOf(own), lifetimeOf(each));
    return endOf(each) - nowMs < Math.min(WARNING_MS_MAX, lifetimeMs * WARNING_SHARE);
  };
  const isRenewed = (old: X509Certificate) =>
    authorities.some(
      (each) =>
        each.subject === old.subject &&
        endOf(each) > endOf(old) &&
        each.publicKey.equals(old.publicKey),
    );
  const others = authorities.filter(
    (each) => endOf(each) > nowMs && isNear(each) && !isRenewed(each),
  );
  const ending = [...certificateChainOf(own, intermediates, authorities).filter(isNear), ...others];
  return ending.sort((a, b) => endOf(a) - endOf(b))[0];
}

function endOf({ validToDate }: X509Certificate): number {
  return validToDate.getTime();
}

function lifetimeOf(certificate: X509Certificate): number {
  return endOf(certificate) - certificate.validFromDate.getTime();
}
