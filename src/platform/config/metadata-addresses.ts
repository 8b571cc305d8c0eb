/**
 * The addresses of cloud metadata services. They hand out secrets, which anyone who may register a
 * deployment could otherwise read.
 */
export const CLOUD_METADATA_ADDRESSES: readonly string[] = [
  // The link-local ranges, in which AWS, Azure, Google, Oracle and most others serve metadata.
  "169.254.0.0/16",
  "fe80::/10",
  // The IPv6 addresses of the metadata services of AWS and Google.
  "fd00:ec2::254",
  "fd20:ce::254",
  // Alibaba's metadata service, Azure's VM agent endpoint, and the service of older Oracle
  // machines.
  "100.100.100.200",
  "168.63.129.16",
  "192.0.0.192",
];
