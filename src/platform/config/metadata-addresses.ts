/**
 * The addresses of cloud metadata services. They hand out secrets, which anyone who may register a
 * deployment could otherwise read.
 */
export const CLOUD_METADATA_ADDRESSES: readonly string[] = [
  // Link-local: AWS, Azure, Google, Oracle and most others.
  "169.254.0.0/16",
  "fe80::/10",
  // AWS and Google over IPv6.
  "fd00:ec2::254",
  "fd20:ce::254",
  // Alibaba, the VM agent endpoint of Azure, and older Oracle machines.
  "100.100.100.200",
  "168.63.129.16",
  "192.0.0.192",
];
