/**
 * The basis of all AWS clients: credentials (found as the AWS tools find them, and renewed before
 * they expire), service endpoints and request signatures. The object stores of Google and Azure use
 * the same code to fetch and cache their tokens.
 */

export type { AwsEnvironment, CredentialDependencies } from "./aws-host.ts";
export { readTextFile } from "./aws-host.ts";
export {
  type CredentialServiceRequest,
  callCredentialService,
  isTemporaryStatus,
  parseServiceUrl,
} from "./credential-service.ts";
export { CredentialCache, type CredentialProvider, CredentialsError } from "./credentials.ts";
export { awsEndpointOf } from "./endpoints.ts";
export { findCredentials, findRegion } from "./find-credentials.ts";
export {
  type Credentials,
  encodePath,
  encodeQuery,
  presignQuery,
  signRequest,
} from "./sign-request.ts";
export { assumeRole } from "./sts.ts";
export { contentsOfElements, isXmlRootClosed, textOfElement } from "./xml-text.ts";
