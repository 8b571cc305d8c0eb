import { defineErrors } from "./error-definition.ts";

/** Errors of registering deployments and services, and of changing flow-control rules. */
export const DEPLOYMENT_ERRORS = defineErrors({
  DEPLOYMENT_NOT_FOUND: {
    status: 404,
    meaning: "There is no deployment with this id",
    advice: "GET /deployments of the admin API lists all",
  },
  DEPLOYMENT_CONFLICT: {
    status: 409,
    grpc: "ALREADY_EXISTS",
    meaning: "A deployment is already registered at this address",
    advice: "If it has not changed, no action is needed; otherwise replace it with force",
  },
  REPLAY_FAILED: {
    status: 409,
    grpc: "FAILED_PRECONDITION",
    meaning:
      "The request has `require_replay`, and calls, schedules or subscriptions would fail with " +
      "the new code",
    advice:
      "Keep the steps and handlers that the message names, or register the code at a new " +
      "address without `require_replay`, so that running calls finish on the old one",
  },
  DEPLOYMENT_UNREACHABLE: {
    status: 500,
    grpc: "UNAVAILABLE",
    retryable: true,
    restateCode: "META0003",
    meaning:
      "The deployment did not answer, or answered with an error, when the server asked for its " +
      "services",
    advice:
      "Start it, and check the address as the server sees it: in a container, localhost is the " +
      "container itself. If it answers 401 or 403, register it with credentials",
  },
  DEPLOYMENT_FORBIDDEN: {
    status: 403,
    meaning: "The nodes may not call deployments at this address",
    advice:
      "Use another address; or change worker.invoker.allowed-addresses and forbidden-addresses " +
      "on all nodes",
  },
  DEPLOYMENT_AUTH_FAILED: {
    status: 500,
    grpc: "FAILED_PRECONDITION",
    meaning: "The node got no Google ID token for the deployment, or the deployment refused it",
    advice: "Correct the credentials, IAM role or audience that the message names",
  },
  AUDIENCE_FORBIDDEN: {
    status: 403,
    meaning: "Only an admin may send ID tokens to an address that is not their audience",
    advice:
      "Leave out the audience, or let an admin register the first deployment at this host with it",
  },
  SERVICE_NAME_RESERVED: {
    status: 400,
    restateCode: "META0005",
    meaning: "This service name is reserved for the server",
    advice: "Give the service another name",
  },
  SERVICE_DEFINITION_INVALID: {
    status: 400,
    meaning: "The deployment declares an invalid service or handler",
    advice: "Correct the definition that the message names, then register the deployment again",
  },
  SERVICE_TYPE_CHANGED: {
    status: 409,
    restateCode: "META0006",
    meaning: "The service had another type in the revision before",
    advice: "Give it a new name; or register with breaking, if the old state is not needed",
  },
  PROTOCOL_VERSION_MISMATCH: {
    status: 500,
    grpc: "FAILED_PRECONDITION",
    restateCode: "META0012",
    meaning: "Server and deployment have no version of the service protocol in common",
    advice: "Upgrade the SDK of the deployment, or the server if that is the older one",
  },
  MANIFEST_INVALID: {
    status: 500,
    grpc: "FAILED_PRECONDITION",
    restateCode: "META0013",
    meaning: "The program at this address does not describe its services like an SDK",
    advice: "Check host, port and path; they have to be those of the SDK's endpoint",
  },
  MANIFEST_UNREADABLE: {
    status: 500,
    grpc: "FAILED_PRECONDITION",
    meaning: "The description of the deployment's services cannot be read",
    advice: "Upgrade the SDK of the deployment; if that does not help, report the message",
  },
  DEPLOYMENT_SPEAKS_HTTP_1: {
    status: 500,
    grpc: "FAILED_PRECONDITION",
    restateCode: "META0014",
    meaning: "The deployment does not speak HTTP/2",
    advice: "Add --use-http1.1 (in the admin API, use_http_11), as most web apps need",
  },
  DEPLOYMENT_NEEDS_STREAMS: {
    status: 500,
    grpc: "FAILED_PRECONDITION",
    restateCode: "META0015",
    meaning: "A Lambda function asks for bidirectional streams, which Lambda does not have",
    advice: "Use the handler that the SDK makes for Lambda",
  },
  DEPLOYMENT_UPDATE_INCOMPATIBLE: {
    status: 400,
    grpc: "FAILED_PRECONDITION",
    restateCode: "META0016",
    meaning: "The updated deployment supports other protocol versions than before",
    advice: "Register it as a new deployment, at another address",
  },
  DEPLOYMENT_ADDRESS_AMBIGUOUS: {
    status: 409,
    restateCode: "META0017",
    meaning: "Several deployments are registered at this address",
    advice: "Delete all but one of them, then try again",
  },
  RELEASE_NOT_FOUND: {
    status: 404,
    meaning: "The deployment was registered without a share, or its release ended long ago",
    advice: '"stet releases list" shows the running releases and the last ones that have ended',
  },
  RELEASE_RUNNING: {
    status: 409,
    grpc: "FAILED_PRECONDITION",
    meaning: "The change concerns a service or deployment whose release is running",
    advice: "Promote the release or roll it back first",
  },
  RELEASE_ENDED: {
    status: 409,
    grpc: "FAILED_PRECONDITION",
    meaning: "The release has been promoted, rolled back or superseded",
    advice: 'Look at "stet releases describe"; a registration with force starts another one',
  },
  RELEASE_INCOMPATIBLE: {
    status: 409,
    grpc: "FAILED_PRECONDITION",
    meaning: "The new deployment cannot serve calls side by side with the old one",
    advice: "Change what the message names, or register the deployment without a share",
  },
  SERDE_FAILED: {
    status: 500,
    meaning: "The deployment did not convert a value between its stored form and JSON",
    advice: "Look at its answer in the message; its SDK may be too old to do it",
  },

  REGISTRY_FULL: {
    status: 413,
    meaning: "The registry of deployments, or the book of rules, would become too large",
    advice: 'Delete what is not needed, as with "stet deployments remove --drained"',
  },
  REGISTRY_BUSY: {
    status: 503,
    grpc: "ABORTED",
    meaning: "Other requests kept changing the same document",
    advice: "Try again after a moment",
  },
  RULE_PRECONDITION_FAILED: {
    status: 409,
    meaning: "The rule has another version than the request expects",
    advice: "Read the rules, and decide again",
  },
  LIMIT_UNCHANGED: {
    status: 409,
    meaning: "The level has no back-off to end, or no spent budget to give back",
    advice: '"stet rules usage" shows the levels that back off or have spent something',
  },
  RULE_BOOK_FULL: {
    status: 422,
    grpc: "RESOURCE_EXHAUSTED",
    meaning: "The number of rules has reached its limit",
    advice: "Delete rules that are not needed, or combine some in one pattern",
  },
});
