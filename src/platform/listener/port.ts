import { rmSync } from "node:fs";
import { networkInterfaces } from "node:os";
import { join } from "node:path";
import { operatingSystem } from "#async/operating-system";
import { errorMessage } from "#base/error-message";
import type { Logger } from "#base/logger";
import type { ListenerConfiguration } from "#platform/config/index";
import type { ListenAddress } from "./listening-sockets.ts";
import { PORTS, type PortName } from "./ports.ts";

/** The folder in which a port creates its Unix socket, and the logger for a failure to do so. */
export interface UnixSocketOptions {
  /**
   * The data directory, in which the socket is created. This process has locked it, so a leftover
   * socket there can safely be removed.
   */
  readonly directory: string;
  readonly logger: Logger;
}

type Scheme = "http" | "https";

/** Anything that can listen on an address: a `Listener`, or an object that contains listeners. */
export interface Listenable {
  listen(address: ListenAddress): Promise<ListenAddress>;
}

/** A port as it is configured: on TCP, on a Unix socket in the data directory, or on both. */
export class Port<Listeners extends Listenable> {
  readonly listener: Listeners;
  readonly #name: PortName;
  readonly #configuration: ListenerConfiguration;
  readonly #scheme: Scheme;
  #boundPort: number | undefined;
  #socketUrl: string | undefined;

  /**
   * @param scheme the scheme of the port's URLs, unless the configuration has a whole advertised
   *   URL
   */
  constructor(
    name: PortName,
    configuration: ListenerConfiguration,
    listener: Listeners,
    scheme: Scheme = "http",
  ) {
    this.listener = listener;
    this.#name = name;
    this.#configuration = configuration;
    this.#scheme = scheme;
  }

  /**
   * The URL for clients on this machine. It uses TCP unless the port listens only on a Unix socket.
   */
  get url(): string {
    const { listenMode, host, port } = this.#configuration;
    if (listenMode === "unix" && this.#socketUrl !== undefined) return this.#socketUrl;
    return urlOfHostAndPort(host, this.#boundPort ?? port, this.#scheme);
  }

  /** The URL for other machines. */
  get advertisedUrl(): string {
    return advertisedUrlOf({ ...this.#configuration, port: this.#boundPort ?? 0 }, this.#scheme);
  }

  /** The bound port, or the configured one if this process has not bound any. */
  get number(): number {
    return this.#boundPort ?? this.#configuration.port;
  }

  /**
   * Opens the TCP port, unless the listen mode excludes it. Rejects if the address cannot be bound.
   */
  async openTcp(): Promise<void> {
    const { listenMode, host, port } = this.#configuration;
    if (listenMode === "unix" || listenMode === "none") return;
    try {
      await this.#listen(host);
    } catch (error) {
      const { code } = error as NodeJS.ErrnoException;
      const lacksIpv6 = code === "EAFNOSUPPORT" || code === "EADDRNOTAVAIL";
      if (host === "::" && lacksIpv6) return this.#listen("0.0.0.0");
      const reason = code === "EADDRINUSE" ? "another process listens there" : String(error);
      throw new Error(
        `Cannot listen on ${host}:${port} for the ${this.#name} port: ${reason}. ` +
          `Stop it, or give this port an address of its own with "${PORTS[this.#name].setting}"`,
        { cause: error },
      );
    }
  }

  /**
   * Opens the Unix socket, unless the listen mode excludes it.
   *
   * With `listen-mode = "all"`, a failure is only logged, since TCP is still available.
   */
  async openSocket({ directory, logger }: UnixSocketOptions): Promise<void> {
    const { listenMode } = this.#configuration;
    if (listenMode === "tcp" || listenMode === "none") return;
    const path = join(directory, PORTS[this.#name].socketName);
    const { socketPathBytesMax } = operatingSystem;
    try {
      if (Buffer.byteLength(path) > socketPathBytesMax) {
        throw new Error(`its path is longer than ${socketPathBytesMax} bytes`);
      }
      // Remove any socket file that a killed process has left behind.
      rmSync(path, { force: true });
      await this.listener.listen({ path });
      this.#socketUrl = `unix:${path}`;
    } catch (error) {
      const reason = errorMessage(error);
      const message = `Cannot listen on the socket ${path}: ${reason}`;
      if (listenMode === "unix") throw new Error(message, { cause: error });
      logger.info(message);
    }
  }

  async #listen(host: string): Promise<void> {
    const { port, isShared = false } = this.#configuration;
    const bound = await this.listener.listen({ host, port, reusePort: isShared });
    if ("port" in bound) this.#boundPort = bound.port;
  }
}

/**
 * Returns a port's URL for other machines: the configured address or host, else the bound
 * interface, else the first address of this machine.
 */
export function advertisedUrlOf(listener: ListenerConfiguration, scheme: Scheme): string {
  const { advertisedAddress, advertisedHost, host, port } = listener;
  if (advertisedAddress !== undefined) return advertisedAddress;
  const isAny = host === "::" || host === "0.0.0.0";
  return urlOfHostAndPort(advertisedHost ?? (isAny ? ownAddress(host) : host), port, scheme);
}

/** Builds the URL of a host and port. A wildcard host such as 0.0.0.0 becomes 127.0.0.1. */
export function urlOfHostAndPort(host: string, port: number, scheme: Scheme = "http"): string {
  const isAny = host === "::" || host === "0.0.0.0";
  const name = isAny ? "127.0.0.1" : host.includes(":") ? `[${host}]` : host;
  return `${scheme}://${name}:${port}/`;
}

/**
 * Returns the address at which other machines reach a port that is bound to a wildcard host. IPv4
 * comes first, but a link-local address last: pods with IPv6 alone often have such an IPv4 address.
 * A link-local IPv6 address is useless without its interface.
 */
export function ownAddress(wildcard: string, interfaces = networkInterfaces()): string {
  const all = Object.values(interfaces).flatMap((list) => list ?? []);
  const external = all.filter(({ internal }) => !internal);
  const ipv4 = external.filter(({ family }) => family === "IPv4");
  const ipv6 = external.filter(({ family }) => family === "IPv6" && wildcard === "::");
  const usable =
    ipv4.find(({ address }) => !address.startsWith("169.254.")) ??
    ipv6.find(({ address }) => !/^fe[89ab]/.test(address)) ??
    ipv4[0];
  return usable?.address ?? "127.0.0.1";
}
