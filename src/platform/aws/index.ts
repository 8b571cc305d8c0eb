/**
 * What every client of AWS needs: credentials, found as the AWS tools find them and renewed before
 * they expire; the addresses of services; signatures of requests. The object stores of Google and
 * Azure ask for their tokens, and keep them, with the same means.
 */
export { askService, isTemporary, type ServiceRequest, serviceUrl } from "./ask-service.ts";
export type { AwsHost, AwsWorld } from "./aws-host.ts";
export { readTextFile } from "./aws-host.ts";
export { CredentialCache, type CredentialProvider, CredentialsError } from "./credentials.ts";
export { endpointOf } from "./endpoints.ts";
export { findCredentials, findRegion } from "./find-credentials.ts";
export {
  type Credentials,
  encodePath,
  encodeQuery,
  presignQuery,
  signRequest,
} from "./sign-request.ts";
export { assumeRole } from "./sts.ts";
export { hasEnd, insideElements, textOfElement } from "./xml-text.ts";
