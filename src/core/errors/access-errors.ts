import { defineErrors } from "./error-definition.ts";

/** Errors of authentication and authorization, and of managing tokens and certificates. */
export const ACCESS_ERRORS = defineErrors({
  TOKEN_EXISTS: {
    status: 409,
    meaning: "There is a token with this name already",
    advice: "Choose another name, or revoke the other token first",
  },
  TOKEN_NEEDED: {
    status: 409,
    meaning: "This is the last token that can manage the others",
    advice: "Create another token with the role admin first, without an end",
  },
  TOKENS_FULL: {
    status: 409,
    meaning: "The number of tokens has reached its limit",
    advice: "Revoke tokens that are not in use",
  },
  AUTHORITY_MISSING: {
    status: 409,
    meaning: "The node that was asked cannot issue certificates",
    advice:
      'Ask the node on which "stet access init" created the authority, with --admin. If that is ' +
      'lost, see "Lost disks and keys" in docs/security.md. If you have an authority of your ' +
      "own, it issues the certificates",
  },
  RENEWAL_OUT_OF_ORDER: {
    status: 409,
    meaning: "The renewal of the authority has not come to this step",
    advice: 'The steps of "stet access authority" are renew, switch and retire, in this order',
  },
  RENEWAL_PENDING: {
    status: 409,
    meaning: "Some nodes have not taken a step in the renewal of the authority",
    advice:
      "Start the nodes that are down, or remove those that are lost. They follow by themselves; " +
      "then repeat the command",
  },
  TOOLS_NOT_RENEWED: {
    status: 409,
    meaning: "Tools would be shut out if the old authority were retired",
    advice:
      'Create their certificates again with "stet access certificate" and let them connect, or ' +
      "revoke those that are not needed. --force retires the authority all the same",
  },
  JOIN_TOKEN_INVALID: {
    status: 403,
    meaning: "The join token does not admit this node",
    advice: 'Create a new one with "stet access invite", and start the node with it',
  },
  CERTIFICATE_REFUSED: {
    status: 403,
    meaning: "The certificate cannot be renewed",
    advice: 'Invite the node again: "stet access invite" creates a join token',
  },
  TOKEN_INVALID: {
    status: 401,
    meaning:
      "The token was not signed by the provider that it names, is damaged, or is of another kind",
    advice: "Get a new token from the provider, and send it whole",
  },
  TOKEN_EXPIRED: {
    status: 401,
    meaning: "The token of the identity provider has expired",
    advice: "Sign in again, or let the program get a new token for each run",
  },
  TOKEN_FOR_OTHERS: {
    status: 401,
    meaning: "The identity provider issued the token for another service than this cluster",
    advice:
      "Ask the provider for a token with an audience that the message names, or add the audience " +
      "of the token to audiences of the provider in the configuration. MCP tools take only " +
      "tokens for mcp-audiences, or for their own address, which follows from " +
      "ingress.advertised-address",
  },
  ORIGIN_REFUSED: {
    status: 403,
    meaning: "The request for MCP tools comes from a web page whose origin is not allowed",
    advice: "If you trust the page, add its origin to ingress.mcp-origins",
  },
  ISSUER_UNKNOWN: {
    status: 401,
    meaning: "The token comes from an identity provider that the node does not know",
    advice: "Use a provider that the message names, or add this one under identity-providers",
  },
  ROLE_MISSING: {
    status: 403,
    meaning: "The identity provider knows who asks, and nothing gives them a role here",
    advice:
      "Ask an administrator for one of the groups that have a role, or give one a role with " +
      "roles of the provider in the configuration",
  },
  RATE_LIMITED: {
    status: 429,
    meaning: "The token, person or certificate has sent more requests than its rate allows",
    advice:
      "Wait as many seconds as the header retry-after says. For more, create a token with a " +
      "higher --rate, or raise requests-per-identity-limit of the port",
  },
  SIGN_IN_FAILED: {
    status: 401,
    meaning: "The sign-in at the identity provider did not succeed",
    advice:
      "Begin again. If the provider refuses the cluster, compare client-id, client-secret, and " +
      "the addresses that the provider may send people back to",
  },
  AUDIT_LOG_DAMAGED: {
    status: 409,
    meaning: "Entries of the audit log are missing, or were changed after they were written",
    advice:
      "Compare the entries around this place with an earlier export, and find out who had access " +
      "to the file, or to the disks of the nodes",
  },
  AUDIT_LOG_RESTORED: {
    status: 409,
    meaning: "The known entry of the audit log lay after the moment that a restore went back to",
    advice:
      "Check that this restore took place. Then verify with a position from before the restored " +
      "moment, and keep a new one",
  },
  PROVIDER_UNAVAILABLE: {
    status: 503,
    meaning: "The identity provider does not answer, and its keys are not known",
    advice:
      "Try again; if that does not help, check issuer in the configuration, and whether the node " +
      "reaches the provider. Tokens of the cluster work in the meantime",
  },
});
