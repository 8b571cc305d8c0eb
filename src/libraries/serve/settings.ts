/** Reads the settings of `serve` from its options and the environment, and refuses wrong ones. */

import { hostname } from "node:os";
import type { Duration } from "@restatedev/restate-sdk";
import { durationMs, UNITS } from "#libraries/client/duration";
import { readIdentityKeys } from "./identity-keys.ts";

export interface WorkerOptions {
  /** The default is the variable `PORT`, or 9080. With 0, the system chooses a free port. */
  readonly port?: number;
  /** The default is the variable `BIND_IP`, or 127.0.0.1. A container needs 0.0.0.0. */
  readonly host?: string;
  /** The nodes' public keys. The default is `REQUEST_IDENTITY_KEYS`, separated by commas. */
  readonly identityKeys?: readonly string[];
  /** Stet tells processes apart by this name. The default is the host's name and the process id. */
  readonly workerName?: string;
  /** How long a stop waits for running calls. The default is 20 s; a number is milliseconds. */
  readonly shutdownTimeout?: Duration | number;
  /**
   * With "node", `node:http2` serves instead of Stet's HTTP/2 server, which needs less CPU time.
   * The default is the variable `WORKER_TRANSPORT`, or "own". Bun, Deno and other versions of the
   * SDK always get "node".
   */
  readonly transport?: "own" | "node";
}

export interface WorkerSettings {
  readonly port: number;
  readonly host: string;
  readonly identityKeys: string[] | undefined;
  readonly name: string;
  readonly shutdownTimeoutMs: number;
  readonly transport: "own" | "node";
}

type Environment = Readonly<Record<string, string | undefined>>;

/** With a `preStop` of 5 s, this leaves 5 s of the 30 s that Kubernetes allows by default. */
const SHUTDOWN_TIMEOUT_MS = 20_000;
const LOOPBACK = /^(127\.|::1$|localhost$)/;
const WORKER_NAME = /^[!-~]([ -~]{0,98}[!-~])?$/;

/** @throws TypeError that names the option or the variable with a wrong value */
export function readSettings(options: WorkerOptions, environment: Environment): WorkerSettings {
  const { PORT, BIND_IP, REQUEST_IDENTITY_KEYS, WORKER_TRANSPORT } = environment;
  const refuse = (option: keyof WorkerOptions, variable: string, remedy: string) =>
    new TypeError(`${options[option] === undefined ? variable : option} must be ${remedy}`);

  const port = String(options.port ?? PORT ?? 9080);
  if (!/^\d+$/.test(port) || Number(port) > 65_535) {
    throw refuse("port", "PORT", `a number from 0 to 65535, not "${port}"`);
  }
  // Node.js takes an empty host for all interfaces.
  const host = (options.host ?? BIND_IP ?? "127.0.0.1").trim();
  if (host === "") throw refuse("host", "BIND_IP", "an address such as 0.0.0.0, but is empty");

  const keys = readIdentityKeys(options.identityKeys, REQUEST_IDENTITY_KEYS);
  const machine = hostname().replaceAll(/[^!-~]/g, "?");
  const name = options.workerName ?? `${machine.slice(0, 89)}/${process.pid}`;
  if (!WORKER_NAME.test(name)) {
    throw new TypeError("workerName must have 1 to 100 printable ASCII characters");
  }
  const shutdownTimeoutMs = toMilliseconds(options.shutdownTimeout ?? SHUTDOWN_TIMEOUT_MS);
  if (!Number.isFinite(shutdownTimeoutMs) || shutdownTimeoutMs < 0) {
    throw new TypeError("shutdownTimeout must be a duration, such as { minutes: 5 }");
  }
  const transport = options.transport ?? WORKER_TRANSPORT ?? "own";
  if (transport !== "own" && transport !== "node") {
    throw refuse("transport", "WORKER_TRANSPORT", `"own" or "node", not "${transport}"`);
  }
  return { port: Number(port), host, identityKeys: keys, name, shutdownTimeoutMs, transport };
}

/** Returns what would go wrong in production. */
export function listWarnings(settings: WorkerSettings, environment: Environment): string[] {
  const warnings: string[] = [];
  if (settings.identityKeys === undefined) {
    warnings.push("Signatures are not checked. In production, set REQUEST_IDENTITY_KEYS");
  }
  // npm signals only the script's shell, and that of Debian ends without passing the signal on.
  if (environment["npm_lifecycle_event"] !== undefined && !LOOPBACK.test(settings.host)) {
    warnings.push("A package manager may not pass SIGTERM on. To drain, start this with node");
  }
  return warnings;
}

/** Returns NaN for anything that is not a duration. */
function toMilliseconds(duration: Duration | number): number {
  const isEmpty = typeof duration !== "number" && !UNITS.some((unit) => unit in Object(duration));
  return isEmpty ? Number.NaN : durationMs(duration);
}
