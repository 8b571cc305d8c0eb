/** `stet dev`: a node, the service of a folder, and what people want to see of both. */
import { existsSync, writeFileSync } from "node:fs";
import { connect } from "node:net";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { styleText } from "node:util";
import type { PartitionHost } from "#runtime/partition/index";
import { CallLog } from "./call-log.ts";
import { describeLogLine } from "./describe-log-line.ts";
import { exampleCall } from "./example-call.ts";
import { findCommand, givenCommand, type ServiceCommand, usualCommand } from "./find-command.ts";
import { endLeftover } from "./leftover.ts";
import { findFault, RegisteredService } from "./registered-service.ts";
import { chooseNode } from "./service-node.ts";
import { ServiceProcess } from "./service-process.ts";
import { QUIET_MS, watchSources } from "./source-watch.ts";

/** What `stet dev` was asked, and where it runs. */
export interface DevOptions {
  readonly ports: readonly number[];
  readonly command: readonly string[];
  readonly restarts: boolean;
  /** Set if the node is one of its own, for scripts: these start services themselves. */
  readonly lone: { readonly usesUnixSockets: boolean; readonly isRetained: boolean } | undefined;
  readonly folder: string;
  readonly environment: Readonly<Record<string, string | undefined>>;
  readonly isTerminal: boolean;
  readonly write: (text: string) => void;
  readonly now: () => Date;
  /** Runs a node until it is told to stop; resolves with the exit code. */
  readonly serve: (companion: DevCompanion) => Promise<number>;
}

/** What the node has to know of its companion. */
export interface DevCompanion {
  /** Settings that the user may change. */
  readonly defaults: Readonly<Record<string, unknown>>;
  /** Takes what the node logs. */
  writeLog(line: string): void;
  onReady(node: DevNode): void;
}

export interface DevNode {
  readonly addresses: { readonly ingress: string; readonly admin: string; readonly node: string };
  readonly partitions: Pick<PartitionHost, "changes" | "progress">;
}

const USUAL_PORT = 9_080;
const STATE_FOLDER = ".stet";
const DEFAULTS = {
  "base-dir": `${STATE_FOLDER}/dev`,
  "node-name": "dev",
  "bind-ip": "127.0.0.1",
  // `stet connect` needs no secret here.
  "ingress.dial-in-from-loopback": true,
  // What becomes of calls is told below, in fewer words.
  "log-filter":
    "warn,stet::ingress=debug,stet::metadata=debug,stet::invoker=error,stet::health=error",
  "log-format": "json",
};
/** What the official SDK says of each call then, which waits for an answer until it is cut off. */
const OLD_NODE = /Promise\.withResolvers is not a function/;
/** How often to see whether a process that was killed has left its port. */
const LOOKS_MAX = 20;
const LOOK_MS = 50;
/** A file that changed during so many starts in a row is written by the service itself. */
const EARLY_MAX = 3;
/** A service that has not answered by then is restarted, even if it has changed the file itself. */
const MUTE_MS = 30_000;
/** Services that are not there by then are missed. */
const PATIENCE_MS = 5_000;

/** Resolves with the exit code, when nothing is left that it has started. */
export async function develop(options: DevOptions): Promise<number> {
  return await new Workbench(options).run();
}

class Workbench {
  readonly #options: DevOptions;
  readonly #ports: readonly number[];
  readonly #stopping = new AbortController();
  #process: ServiceProcess | undefined;
  /** Tells whether the service answers that this command has started. */
  /** The handlers of the process that this command starts. */
  #own: RegisteredService | undefined;
  /** From a change until the service answers again. */
  #isRestarting = false;
  #calls: CallLog | undefined;

  constructor(options: DevOptions) {
    const { ports, environment } = options;
    const port = Number(environment["PORT"] || USUAL_PORT);
    this.#options = options;
    this.#ports = ports.length > 0 ? ports : [port];
  }

  /** Where the service listens that this command starts. */
  get #port(): number {
    return this.#ports[0] as number;
  }

  get #noteFile(): string {
    return join(this.#options.folder, STATE_FOLDER, `service-${this.#port}.json`);
  }

  async run(): Promise<number> {
    const { command, folder, serve, lone } = this.#options;
    const hadLeftover = endLeftover(this.#noteFile);
    if (hadLeftover) this.#print("Ended the service that the last start had left");
    // Services on the other ports are started by hand.
    let isTaken = await isListening(this.#port);
    for (let looks = 1; hadLeftover && isTaken && looks < LOOKS_MAX; looks++) {
      await sleep(LOOK_MS);
      isTaken = await isListening(this.#port);
    }
    if (command.length > 0 && isTaken) {
      const other = `stet dev --port ${this.#port + 1} -- ${command.join(" ")}`;
      this.#warn(
        `Something listens on port ${this.#port} already. End it, or take another: ${other}`,
      );
      return 1;
    }
    const found = !isTaken && lone === undefined ? findCommand(folder) : undefined;
    const chosen = command.length > 0 ? givenCommand(command) : found;
    if (chosen !== undefined && !(await this.#start(chosen))) {
      this.#stopping.abort();
      return 1;
    }
    for (const signal of ["SIGINT", "SIGTERM"] as const) process.once(signal, () => this.#end());
    try {
      return await serve({
        defaults: DEFAULTS,
        writeLog: (line) => this.#warn(describeLogLine(line)),
        onReady: (node) => this.#attend(node),
      });
    } finally {
      this.#end();
      // Until now it could finish what it had begun.
      await this.#process?.stop();
    }
  }

  #end(): void {
    if (this.#stopping.signal.aborted) return;
    this.#print("Stopping");
    this.#stopping.abort();
    this.#calls?.close();
  }

  // --- the service -------------------------------------------------------------------------------

  async #start(command: ServiceCommand): Promise<boolean> {
    const { folder, environment, isTerminal } = this.#options;
    const line = command.words.join(" ");
    const node = chooseNode(command.words[0] ?? "", environment, process.execPath);
    const service = new ServiceProcess({
      words: command.words,
      folder,
      environment: {
        PYTHONUNBUFFERED: "1",
        // There is no terminal on which npx could ask whether it may get a package.
        npm_config_yes: "true",
        ...(isTerminal ? { FORCE_COLOR: "1" } : {}),
        ...node.environment,
        PORT: String(this.#port),
      },
      noteFile: this.#noteFile,
      print: (text) => {
        this.#options.write(`${this.#dim("│")} ${text}\n`);
        if (OLD_NODE.test(text))
          this.#warn("This SDK needs Node 22 or later, and answers no calls");
      },
      onEnd: (how) => this.#warn(`"${line}" has ended (${how}); it starts again with a change`),
    });
    this.#print(`Starting ${line}`);
    if (node.notice !== undefined) this.#print(node.notice);
    // Watch first, or a change right after the service has read its sources would be missed.
    if (this.#options.restarts) this.#restartWithChanges(service, command);
    if (!(await this.#tryStart(service, line))) return false;
    this.#process = service;
    // Nothing of it is left behind, however this process ends.
    process.once("exit", () => service.kill());
    return true;
  }

  async #tryStart(service: ServiceProcess, line: string): Promise<boolean> {
    try {
      await service.start();
      return true;
    } catch (error) {
      this.#warn(`Cannot start "${line}": ${(error as Error).message}`);
      return false;
    }
  }

  #restartWithChanges(service: ServiceProcess, { words, watchesSources }: ServiceCommand): void {
    const { folder } = this.#options;
    const line = words.join(" ");
    let restarting = Promise.resolve();
    let startedAtMs = performance.now();
    /** Files that changed before the service answered, and in how many starts on end. */
    const early = new Map<string, number>();
    const restart = async (file: string, changedAtMs: number): Promise<void> => {
      if (this.#stopping.signal.aborted || (service.isRunning && watchesSources)) return;
      // The running service already has this change.
      if (changedAtMs < startedAtMs) return;
      const mayBeOwn = !this.#own?.isThere && changedAtMs <= service.endedAtMs;
      const starts = mayBeOwn ? (early.get(file) ?? 0) + 1 : 0;
      early.set(file, starts);
      if (starts === EARLY_MAX) this.#warn(`${file} changes with each start: that starts no other`);
      if (starts >= EARLY_MAX && !(await this.#isMute(service, startedAtMs + MUTE_MS))) return;
      this.#print(`${file} has changed: starting ${line} again`);
      this.#isRestarting = true;
      await service.stop();
      if (this.#stopping.signal.aborted) return;
      this.#own?.noteEnd();
      startedAtMs = performance.now();
      await this.#tryStart(service, line);
    };
    const end = watchSources(
      folder,
      (file) => {
        const changedAtMs = performance.now() - QUIET_MS;
        restarting = restarting.then(() => restart(file, changedAtMs));
      },
      (reason) => this.#warn(`Changes of sources go unnoticed: ${reason}`),
    );
    this.#stopping.signal.addEventListener("abort", end, { once: true });
  }

  /** Resolves with whether the service still runs then, and has not answered. */
  async #isMute(service: ServiceProcess, untilMs: number): Promise<boolean> {
    const isStarting = (): boolean =>
      service.isRunning && !this.#own?.isThere && !this.#stopping.signal.aborted;
    while (isStarting() && performance.now() < untilMs) await sleep(LOOK_MS);
    return isStarting();
  }

  // --- the node ----------------------------------------------------------------------------------

  #attend({ addresses, partitions }: DevNode): void {
    const ingress = forPeople(addresses.ingress);
    const { signal } = this.#stopping;
    this.#ignoreState();
    const { lone } = this.#options;
    const fate = lone?.isRetained === false ? "deleted then" : "there again next time";
    this.#options.write(
      `\n  calls    ${ingress}\n  console  ${forPeople(addresses.admin)}/ui/\n\n` +
        `Ctrl-C ends everything; what was recorded is ${fate}.\n\n`,
    );
    const print = (line: string): void => this.#print(line);
    const nowMs = (): number => this.#options.now().getTime();
    const isRestarting = (): boolean => this.#isRestarting;
    this.#calls = new CallLog({ partitions, print, nowMs, isRestarting });
    // A user who wants sockets only has means to reach them.
    if (lone?.usesUnixSockets === true) return;
    for (const port of this.#ports) {
      const service = new RegisteredService({
        uri: `http://localhost:${port}`,
        admin: addresses.admin.replace(/\/$/, ""),
        noteFile: join(this.#options.folder, STATE_FOLDER, `registered-${port}`),
        signal,
        print,
        warn: (line) => this.#warn(line),
        onThere: () => {
          if (port === this.#port) this.#isRestarting = false;
        },
        onFirst: (registered) => {
          const example = exampleCall(ingress, registered);
          if (example !== undefined) this.#options.write(`\n  ${example}\n\n`);
        },
      });
      if (port === this.#port) this.#own = service;
      void this.#missService(service, port);
    }
  }

  async #missService(service: RegisteredService, port: number): Promise<void> {
    const { signal } = this.#stopping;
    const place = `http://localhost:${port}`;
    const fault = await findFault(service, () =>
      sleep(PATIENCE_MS / 2, undefined, { signal }),
    ).catch(() => undefined);
    if (fault === undefined) return;
    if (fault === "stranger") {
      this.#warn(
        `What listens at ${place} is no service of an SDK: say --port if yours is elsewhere`,
      );
    } else if (this.#process === undefined) {
      const usual = usualCommand(this.#options.folder, port);
      this.#warn(
        `No service found at ${place}. Start yours, and it is registered. If it listens on ` +
          "another port: stet dev --port 9081; to start it together with the node: " +
          `stet dev -- ${usual}`,
      );
    } else {
      this.#warn(`Your service does not listen at ${place} yet; say --port if it is elsewhere`);
    }
  }

  /** What the node keeps is nothing to commit. */
  #ignoreState(): void {
    const state = join(this.#options.folder, STATE_FOLDER);
    const file = join(state, ".gitignore");
    if (existsSync(state) && !existsSync(file)) writeFileSync(file, "*\n");
  }

  // --- for people --------------------------------------------------------------------------------

  #print(line: string): void {
    const time = this.#options.now().toTimeString().slice(0, "12:30:01".length);
    this.#options.write(`${this.#dim(time)} ${line}\n`);
  }

  #warn(line: string): void {
    this.#print(this.#options.isTerminal ? styleText("yellow", line) : line);
  }

  #dim(text: string): string {
    return this.#options.isTerminal ? styleText("dim", text) : text;
  }
}

function forPeople(url: string): string {
  return url.replace("//127.0.0.1:", "//localhost:").replace(/\/$/, "");
}

async function isListening(port: number): Promise<boolean> {
  return await new Promise((resolve) => {
    const socket = connect(port, "localhost");
    socket.once("connect", () => resolve(true)).once("error", () => resolve(false));
    socket.once("connect", () => socket.destroy());
  });
}
