/** The Restate error codes that the admin API returns or a node logs, with their meanings. */
export const RESTATE_CODES = {
  RT0002: "The configuration cannot be used",
  RT0021: "The inactivity timeout does not apply to request-response deployments",
  RT0022: "The journal retention was clamped to the configured limit",
  META0003: "The deployment cannot be discovered",
  META0005: "The service name is reserved",
  META0006: "The new revision of a service is not compatible",
  META0009: "The subscription is not valid",
  META0012: "Deployment and server have no protocol version in common",
  META0013: "The discovery response cannot be understood",
  META0014: "The deployment speaks only HTTP/1.1",
  META0015: "Bidirectional streams are not possible with this transport",
  META0016: "The updated deployment supports other protocol versions",
  META0017: "More than one deployment is registered at this address",
} as const satisfies Record<string, string>;

export type RestateCode = keyof typeof RESTATE_CODES;
