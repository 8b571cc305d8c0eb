/** Computes the progress of an authority's renewal from the nodes' responses. */
import {
  type Authorities,
  type AuthorityRenewalStep,
  authorityGenerationOf,
  authorityName,
} from "./authorities.ts";
import type { NodeTrust } from "./node-trust.ts";

/** A node's response, or a string that says why it did not respond. */
export interface NodeTrustResponse {
  readonly name: string;
  readonly trust: NodeTrust | string;
}

/** The status of an authority's renewal, as the admin API returns it. */
export interface AuthorityRenewalStatus {
  readonly step: AuthorityRenewalStep;
  /** The path of the file that clients have to trust, on the machine of the responding node. */
  readonly ca: string;
  /** The issuing authority comes first. */
  readonly authorities: readonly {
    readonly name: string;
    readonly fingerprint: string;
    readonly expires_at: string;
  }[];
  /** `pending` says what a node still needs to complete this step. */
  readonly nodes: readonly { readonly name: string; readonly pending?: string | undefined }[];
  /** Tools that the nodes have seen with a certificate of the old authority, and no new one. */
  readonly tools_to_replace: readonly string[];
}

export function describeAuthorityRenewal(
  authorities: Authorities,
  answers: readonly NodeTrustResponse[],
): Omit<AuthorityRenewalStatus, "ca"> {
  const { step, all, oldest, newest } = authorities;
  const trusted = answers.flatMap(({ trust }) => (typeof trust === "string" ? [] : trust.trusted));
  const toolsOf = (wanted: string) =>
    new Set(trusted.flatMap(({ fingerprint, tools }) => (fingerprint === wanted ? tools : [])));
  const replaced = toolsOf(newest.fingerprint256);
  const tools = [...toolsOf(oldest.fingerprint256)].filter((name) => !replaced.has(name));
  return {
    step,
    authorities: all.map(({ subject, fingerprint256: fingerprint, validTo }) => ({
      name: subject.replace(/^CN=/, ""),
      fingerprint,
      expires_at: new Date(validTo).toISOString(),
    })),
    nodes: answers.map(({ name, trust }) => {
      if (typeof trust === "string") return { name, pending: trust };
      const lack = findLack(authorities, trust);
      return { name, pending: lack && trust.failure ? `${lack}: ${trust.failure}` : lack };
    }),
    tools_to_replace: tools.sort(),
  };
}

/**
 * Lists the nodes that have not completed the step, each with the reason. Returns an empty string
 * if all have.
 */
export function describePendingNodes({ nodes }: Pick<AuthorityRenewalStatus, "nodes">): string {
  return nodes.flatMap(({ name, pending }) => (pending ? `"${name}" ${pending}` : [])).join("; ");
}

/**
 * Describes what a node still lacks for the current step of the CA renewal. A node that is already
 * a step further lacks nothing: the node that asks may itself have missed that step.
 */
function findLack({ step, all, issuer, oldest, newest }: Authorities, { trusted }: NodeTrust) {
  const known = new Set(trusted.map(({ fingerprint }) => fingerprint));
  const needed = step === "switching" ? [issuer] : all;
  const unknown = needed.find(({ fingerprint256 }) => !known.has(fingerprint256));
  if (unknown !== undefined) return `does not trust ${unknown.subject.replace(/^CN=/, "")} yet`;
  // `own` is undefined if an external CA issued the node's certificate, which then needs no
  // replacing.
  const own = trusted.find(({ isIssuer }) => isIssuer);
  const issuers = [issuer.fingerprint256, newest.fingerprint256];
  if (own !== undefined && !issuers.includes(own.fingerprint)) {
    return `has a certificate of ${authorityName(own.generation)}`;
  }
  const retired = trusted.find(
    ({ generation }) => generation < (authorityGenerationOf(oldest) ?? 0),
  );
  return retired && `still trusts ${authorityName(retired.generation)}`;
}
