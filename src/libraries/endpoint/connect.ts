/** `stet connect`: dials in, keeps the deployment registered, and says what happens. */
import { setTimeout as sleep } from "node:timers/promises";
import type { ProxyRules } from "#platform/outbound/index";
import { type DialIn, dialIn } from "./dial-in.ts";
import { LocalHandlers } from "./local-handlers.ts";
import {
  compareHandlers,
  listServices,
  type RegistrationOptions,
  type RegistrationResult,
  register,
  tellOfMetadata,
} from "./registration.ts";

export interface ConnectOptions {
  readonly endpoint: string;
  readonly usesHttp1: boolean;
  readonly nodes: readonly string[];
  readonly name: string;
  readonly secret: string | undefined;
  readonly admin: string;
  /** For an admin API that asks for one. */
  readonly token: string | undefined;
  readonly isForced: boolean;
  /** How nodes and their admin API are reached. */
  readonly proxies: ProxyRules;
  readonly print: (line: string) => void;
  /** Prints what people should do something about. */
  readonly warn: (line: string) => void;
  readonly signal: AbortSignal;
}

/** Pause before a registration is tried again. */
const AGAIN_MS = 2_000;
/** Processes of one name that may answer in place of this one. */
const OTHERS_MAX = 20;

/** Resolves with the exit code when it was stopped, or the registration was refused. */
export async function connectHandlers(options: ConnectOptions): Promise<number> {
  const { endpoint, name, signal, print } = options;
  const say = sayOnce(options);
  const handlers = new LocalHandlers({ ...options, onChange: say.onChange });
  const connection = dialIn({ ...options, ...say, handlers });
  const stopped = new Promise<void>((resolve) => {
    signal.addEventListener("abort", () => resolve(), { once: true });
  });
  try {
    await Promise.race([whenReady(handlers, connection), stopped]);
    if (signal.aborted) return 0;
    const refusal = await registerFirst(options, handlers, say.onWarning);
    if (signal.aborted) return 0;
    if (refusal !== undefined) {
      options.warn(`The deployment could not be registered at ${options.admin}: ${refusal}`);
      return 1;
    }
    print(`The handlers at ${endpoint} serve as "${name}". Stop with Ctrl-C.`);
    handlers.onChange(registerChanges(options, handlers, say.onWarning));
    await stopped;
    return 0;
  } finally {
    connection.close();
    handlers.close();
  }
}

/** Says what is new: a node that is away is tried again and again. */
function sayOnce({ print, warn }: ConnectOptions) {
  const said = new Map<string, string>();
  const warned = new Set<string>();
  const say = (node: string, line: string): void => {
    if (said.get(node) !== line) print(line);
    said.set(node, line);
  };
  return {
    onChange(node: string, problem: string | undefined): void {
      say(
        node,
        problem === undefined ? `Connected to ${node}` : `${node}: ${problem}; trying again`,
      );
    },
    onLeft: (node: string) => say(node, `${node} is down, or has left the cluster`),
    onWarning(text: string): void {
      if (!warned.has(text)) warn(text);
      warned.add(text);
    },
  };
}

async function whenReady(handlers: LocalHandlers, connection: DialIn): Promise<void> {
  const there = new Promise<void>((resolve) => {
    const look = (): void => {
      if (handlers.areThere) resolve();
    };
    handlers.onChange(look);
    look();
  });
  await Promise.all([there, connection.connected]);
}

/** Resolves with the reason if it was refused. */
async function registerFirst(
  options: ConnectOptions,
  handlers: LocalHandlers,
  warn: (text: string) => void,
): Promise<string | undefined> {
  const { name, admin, isForced, print, signal } = options;
  let result = await register(toRegister(options), isForced);
  while (result.kind === "failed" && !signal.aborted) {
    warn(`The deployment is not registered yet: ${result.reason}; trying again`);
    await sleep(AGAIN_MS, undefined, { signal }).catch(() => undefined);
    result = await register(toRegister(options), isForced);
  }
  if (signal.aborted) return undefined;
  if (result.kind === "unreachable") {
    // Handlers behind a firewall may reach the ingress alone.
    warn(
      `The admin API at ${admin} does not answer (${result.reason}): say where it is with ` +
        `--admin, or register dial-in://${name} there, unless it is registered already`,
    );
    return undefined;
  }
  if (result.kind !== "registered") return result.reason;
  const { missing, added } = compareHandlers(result.services, handlers.served);
  if (result.isNew) {
    const isOwn = missing.length + added.length === 0;
    const own = isOwn ? result : await registerOwn(options, handlers);
    if (own.kind === "registered") {
      print(`Registered ${listServices(own.services)}`);
      tellOfMetadata(own.services, { print, warn });
    } else warn(`The handlers serve, and could not be registered: ${own.reason}`);
    return undefined;
  }
  if (missing.length > 0) {
    return (
      `"${name}" is registered with handlers that are not here: ${missing.join(", ")}. Take ` +
      "another --name, or register these instead with --force"
    );
  }
  if (added.length > 0) return registerFirst({ ...options, isForced: true }, handlers, warn);
  print(`"${name}" was registered before; if options of its services have changed, add --force`);
  tellOfMetadata(result.services, { print, warn });
  return undefined;
}

/**
 * Registers the handlers that are here. A node asks any process of the name what it has, each in
 * its turn: if another one has answered, and has other handlers, it is asked again.
 */
async function registerOwn(
  options: ConnectOptions,
  handlers: LocalHandlers,
): Promise<RegistrationResult> {
  for (let count = 0; count < OTHERS_MAX; count++) {
    const result = await register(toRegister(options), true);
    if (result.kind !== "registered") return result;
    const { missing, added } = compareHandlers(result.services, handlers.served);
    if (missing.length + added.length === 0) return result;
  }
  const reason = `other processes serve as "${options.name}", and have other handlers`;
  return { kind: "failed", reason };
}

function toRegister({ admin, name, token, proxies, signal }: ConnectOptions): RegistrationOptions {
  return { admin, uri: `dial-in://${name}`, token, proxies, signal };
}

/** Registers anew whenever the handlers have been replaced by others. */
function registerChanges(
  options: ConnectOptions,
  handlers: LocalHandlers,
  warn: (text: string) => void,
): () => void {
  let registered = JSON.stringify([...(handlers.served ?? [])]);
  let isBusy = false;
  const look = async (): Promise<void> => {
    const served = JSON.stringify([...(handlers.served ?? [])]);
    if (isBusy || !handlers.areThere || handlers.served === undefined) return;
    if (served === registered) return;
    isBusy = true;
    const result = await registerOwn(options, handlers);
    isBusy = false;
    if (options.signal.aborted) return;
    if (result.kind === "registered" || result.kind === "refused") registered = served;
    reportChange(result, options, warn);
    // They may have changed again meanwhile, or the cluster was away.
    if (result.kind !== "registered") await sleep(AGAIN_MS);
    void look();
  };
  return () => void look();
}

function reportChange(
  result: RegistrationResult,
  { print }: ConnectOptions,
  warn: (text: string) => void,
): void {
  if (result.kind === "registered") {
    print(`The handlers have changed. Registered ${listServices(result.services)}`);
    tellOfMetadata(result.services, { print, warn });
    return;
  }
  warn(`The handlers have changed, and could not be registered anew: ${result.reason}`);
}
