import type { LISTEN_MODES } from "./listener-section.ts";

/** The default ports, which are the same as Restate's. */
export const DEFAULT_PORT_NUMBERS = { node: 5_122, ingress: 8_080, admin: 9_070 } as const;

/** The address on which a port listens, and the address that it advertises. */
export interface ListenerConfiguration {
  /** The interface to bind. `::` also accepts IPv4, if the system has IPv6. */
  readonly host: string;
  /** 0 lets the system choose. */
  readonly port: number;
  /** `none` means that another node of this machine serves the port. */
  readonly listenMode: (typeof LISTEN_MODES)[number] | "none";
  /** Other nodes of this machine listen on the same port, and take their share of connections. */
  readonly isShared?: boolean;
  /** The host of the advertised URL. If undefined, the node detects it. */
  readonly advertisedHost: string | undefined;
  /** The whole advertised URL. It overrides `advertisedHost`. */
  readonly advertisedAddress: string | undefined;
}

/** The listener keys of one section, as parsed. */
export interface ListenerValues {
  readonly "bind-ip"?: string | undefined;
  readonly "bind-port"?: number | undefined;
  readonly "bind-address"?: string | undefined;
  readonly "listen-mode"?: (typeof LISTEN_MODES)[number] | undefined;
  readonly "use-random-ports"?: boolean | undefined;
  readonly "advertised-host"?: string | undefined;
  readonly "advertised-address"?: string | undefined;
}

/**
 * Resolves the listener keys of one section. `bind-address` overrides `bind-ip` and `bind-port`.
 */
export function resolveListener(
  values: ListenerValues,
  defaultPort: number,
): ListenerConfiguration {
  const address = parseBindAddress(values["bind-address"]);
  const port = address?.port ?? values["bind-port"] ?? defaultPort;
  return {
    host: address?.host ?? values["bind-ip"] ?? "::",
    port: values["use-random-ports"] === true ? 0 : port,
    listenMode: values["listen-mode"] ?? "all",
    advertisedHost: values["advertised-host"],
    advertisedAddress: values["advertised-address"],
  };
}

/** Splits `127.0.0.1:8080` or `[::1]:8080`; `undefined` for anything else. */
export function parseBindAddress(
  text: string | undefined,
): { readonly host: string; readonly port: number } | undefined {
  const match = /^(?:\[([^\]]+)\]|([^:]+)):(\d{1,5})$/.exec(text ?? "");
  const host = match?.[1] ?? match?.[2];
  const port = Number(match?.[3]);
  if (host === undefined || port > 65_535) return undefined;
  return { host, port };
}
