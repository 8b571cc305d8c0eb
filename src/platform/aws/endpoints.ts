import type { AwsEnvironment } from "./aws-host.ts";

const PARTITION_DOMAINS = [
  ["cn-", "amazonaws.com.cn"],
  ["eusc-", "amazonaws.eu"],
  ["us-iso-", "c2s.ic.gov"],
  ["us-isob-", "sc2s.sgov.gov"],
  ["us-isof-", "csp.hci.ic.gov"],
  ["eu-isoe-", "cloud.adc-e.uk"],
] as const;

/**
 * Returns the URL of a service: from `AWS_ENDPOINT_URL` variables if set, else the regional
 * endpoint.
 */
export function awsEndpointOf(
  service: "lambda" | "s3" | "sts",
  region: string,
  environment: AwsEnvironment["environment"],
): string {
  // Regions outside the commercial AWS partition have different domains.
  const domain = PARTITION_DOMAINS.find(([prefix]) => region.startsWith(prefix))?.[1];
  return (
    environment[`AWS_ENDPOINT_URL_${service.toUpperCase()}`] ||
    environment["AWS_ENDPOINT_URL"] ||
    `https://${service}.${region}.${domain ?? "amazonaws.com"}`
  );
}
