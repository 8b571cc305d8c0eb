/** Parses a deployment's address into the parts that transports need. */

import { parseDeploymentAddress, type UrlAddress } from "#runtime/schema/index";
import { TransportError } from "./transport.ts";

/** The parsed URL to which a transport connects. */
export type DeploymentTarget = UrlAddress;

/**
 * Parses the URI of an HTTP or gRPC deployment.
 * @throws TransportError INVALID_REQUEST if the URI is invalid or names a Lambda function
 */
export function deploymentTargetOf(uri: string): DeploymentTarget {
  const address = parseDeploymentAddress(uri);
  if (address === undefined || address.scheme === "lambda") throw unusable(uri);
  return address;
}

/**
 * Builds the path of a request to a deployment: the URI's path, then `suffix`, then the URI's
 * query.
 * @param suffix starts with a slash: "/discover", "/invoke/Greeter/greet"
 * @throws TransportError INVALID_REQUEST if the URI is no address of a deployment
 */
export function deploymentPath(uri: string, suffix: string): string {
  const address = parseDeploymentAddress(uri);
  if (address === undefined) throw unusable(uri);
  return `${address.pathPrefix}${suffix}${address.query}`;
}

function unusable(uri: string): TransportError {
  const message = `Deployment URI "${uri}" is not an absolute URI of http, https, grpc or grpcs`;
  return new TransportError("INVALID_REQUEST", message);
}
