import { choice, integer, settingCodec, text, toggle } from "./leaf.ts";
import { type DEFAULT_PORT_NUMBERS, parseBindAddress } from "./listener.ts";
import { ValueError } from "./value-error.ts";

export const LISTEN_MODES = ["all", "tcp", "unix"] as const;

const BIND_ADDRESS = "an interface and a port, such as 127.0.0.1:8080";

export const bindAddress = settingCodec(BIND_ADDRESS, (value): string => {
  if (typeof value === "string" && parseBindAddress(value) !== undefined) return value;
  throw new ValueError(BIND_ADDRESS, value);
});

const PURPOSES = {
  node: "other nodes, operators' commands, /health and /metrics",
  ingress: "calls of handlers",
  admin: "the admin API and SQL",
} as const satisfies Record<keyof typeof DEFAULT_PORT_NUMBERS, string>;

/** The seven keys of every listener: the root section (node port), `[admin]` and `[ingress]`. */
export function listenerShape(port: keyof typeof DEFAULT_PORT_NUMBERS) {
  const purpose = PURPOSES[port];
  return {
    "bind-ip": text()
      .optional()
      .describe(
        `Interface on which the port for ${purpose} listens; :: stands for all. Name an inner ` +
          "interface if the machine has an outer one.",
      ),
    "bind-port": integer({ min: 0, max: 65_535 })
      .optional()
      .describe(`Port for ${purpose}. 0 uses a free one, which the log names.`),
    "bind-address": bindAddress
      .optional()
      .describe("Interface and port in one; overrides bind-ip and bind-port of this section."),
    "listen-mode": choice(LISTEN_MODES)
      .optional()
      .describe(
        "tcp: a port. unix: a socket in the data folder, only for this machine. all: both.",
      ),
    "use-random-ports": toggle()
      .optional()
      .describe("Use a free port, which the log names; for tests."),
    "advertised-host": text()
      .optional()
      .describe(
        "Name or address under which others reach this machine. By default, it is the first " +
          "address of the machine; set it if that is the wrong one.",
      ),
    "advertised-address": text()
      .optional()
      .describe(
        port === "node"
          ? "URL under which other nodes reach this one, such as http://stet-1:5122. Set it " +
              "in containers and behind NAT, and give every node its own."
          : `URL under which others reach the port for ${purpose}, if it differs.` +
              (port === "ingress" ? " Handlers get it in the header stet-ingress-url." : ""),
      ),
  };
}

/** The setting for the number of concurrent requests, in `[admin]` and `[ingress]`. */
export function requestsLimitSetting() {
  return integer({ min: 1 })
    .optional()
    .describe(
      "Number of requests that the node handles at a time; it refuses more with status 429. No " +
        "limit when unset. Set it if clients can send more than fits into the memory of the " +
        "machine.",
    );
}

/**
 * Returns the schema of `require-tls`, which makes a port refuse plain text. It defaults to false.
 */
export function requireTlsSetting() {
  return toggle()
    .default(false)
    .describe("Refuse clients without TLS on this port. It needs a certificate: see tls.mode.");
}
