import type { AwsWorld } from "./aws-host.ts";

const PARTITION_DOMAINS = [
  ["cn-", "amazonaws.com.cn"],
  ["eusc-", "amazonaws.eu"],
  ["us-iso-", "c2s.ic.gov"],
  ["us-isob-", "sc2s.sgov.gov"],
  ["us-isof-", "csp.hci.ic.gov"],
  ["eu-isoe-", "cloud.adc-e.uk"],
] as const;

/** The address of a service: what the variables of the AWS tools say, else that of the region. */
export function endpointOf(
  service: "lambda" | "s3" | "sts",
  region: string,
  environment: AwsWorld["environment"],
): string {
  // Regions outside the commercial partition have domains of their own.
  const domain = PARTITION_DOMAINS.find(([prefix]) => region.startsWith(prefix))?.[1];
  return (
    environment[`AWS_ENDPOINT_URL_${service.toUpperCase()}`] ||
    environment["AWS_ENDPOINT_URL"] ||
    `https://${service}.${region}.${domain ?? "amazonaws.com"}`
  );
}
