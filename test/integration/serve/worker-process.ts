/** Workers as real processes, and a balancer of connections in front of them. */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { delimiter, join } from "node:path";
import process from "node:process";
import { setTimeout as sleep } from "node:timers/promises";
import { listeningAddresses } from "#fixtures/closed-service";
import { findFreePorts } from "#fixtures/free-ports";

const ROOT = join(import.meta.dirname, "../../..");
const GOAWAY = Buffer.from(`00000807${"00".repeat(13)}`, "hex");
const PROGRAMS = {
  TypeScript: [process.execPath, "worker.ts"],
  Python: [join(ROOT, ".build/python/tools/bin/python"), "worker.py"],
} as const;
const PYTHON_VARIABLES = {
  PYTHONPATH: ["src/libraries/python", "docs/examples/python"]
    .map((path) => join(ROOT, path))
    .join(delimiter),
  PYTHONPYCACHEPREFIX: join(ROOT, ".build/python/compiled"),
  PYTHONDONTWRITEBYTECODE: "",
};

export type Language = keyof typeof PROGRAMS;

export class WorkerProcess {
  readonly port: number;
  readonly child: ChildProcess;
  readonly exitCode: Promise<number>;
  errors = "";
  #output = "";

  static async start(language: Language, words: string[], variables: object) {
    const [port = 0] = await findFreePorts(1);
    const worker = new WorkerProcess(language, words, port, variables);
    while (listeningAddresses(port).length === 0) {
      if (worker.child.exitCode !== null) throw new Error(worker.errors);
      await sleep(100);
    }
    return worker;
  }

  constructor(language: Language, words: string[], port: number, variables: object) {
    const [program, file] = PROGRAMS[language];
    const env = { ...process.env, ...PYTHON_VARIABLES, PORT: String(port), ...variables };
    this.port = port;
    this.child = spawn(program, [join(import.meta.dirname, file), ...words], { env });
    this.child.stdout?.on("data", (chunk) => {
      this.#output += chunk;
    });
    this.child.stderr?.on("data", (chunk) => {
      this.errors += chunk;
    });
    // A test that times out does not dispose of its workers.
    const kill = () => this[Symbol.dispose]();
    process.on("exit", kill);
    this.child.on("exit", () => process.off("exit", kill));
    this.exitCode = once(this.child, "close").then(([code]) => code);
  }

  /** The labels of the steps that it has started. */
  get steps(): string[] {
    return this.#output.match(/(?<=^step ).*/gm) ?? [];
  }

  [Symbol.dispose](): void {
    this.child.kill("SIGKILL");
  }
}

/** Like a Service of Kubernetes, it sends new connections to `target`, and leaves the others. */
export async function startBalancer(target: number) {
  const sockets: Socket[] = [];
  const server = createServer({ allowHalfOpen: true, noDelay: true }, (near) => {
    const options = { host: "127.0.0.1", allowHalfOpen: true, noDelay: true };
    const far = connect({ ...options, port: balancer.target });
    sockets.push(far);
    near.pipe(far).pipe(near);
    near.on("error", () => far.destroy());
    far.on("error", () => near.destroy());
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const { port } = server.address() as AddressInfo;
  // A proxy of HTTP/2 that stops sends this frame, and closes.
  const cutConnections = () => {
    for (const socket of sockets.splice(0)) socket.end(GOAWAY);
  };
  const balancer = { target, port, cutConnections, [Symbol.dispose]: () => void server.close() };
  return balancer;
}
