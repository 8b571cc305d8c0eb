/** The built server on a data directory, and requests to it. */
import { NodeProcess } from "../../fixtures/node-process.ts";
import { outputOf } from "../../fixtures/run-built.ts";

const POLL_MS = 50;
const POLLS_MAX = 400;

export interface StartOptions {
  readonly flags?: readonly string[];
  readonly settings?: Readonly<Record<string, string>>;
  /** The time of day at which its clock starts, if not now. */
  readonly clockMs?: number;
  /** The folder of another build than that of `make build`. */
  readonly build?: string;
  /** Handlers keep their streams open, as by default. Otherwise each wait suspends them. */
  readonly keepsStreams?: boolean;
}

/** A running server; `kill` it. */
export class ServerProcess {
  /** Requests to the admin API have these headers. */
  adminHeaders: Record<string, string> = {};
  readonly #node: NodeProcess;

  private constructor(node: NodeProcess) {
    this.#node = node;
  }

  /** Resolves when it is ready; rejects with what it said if it ends before. */
  static async start(directory: string, options: StartOptions = {}): Promise<ServerProcess> {
    const { clockMs, keepsStreams = false, settings, ...others } = options;
    const node = await NodeProcess.start({
      name: "upgraded",
      settings: {
        BASE_DIR: directory,
        CLUSTER_NAME: "localcluster",
        ...(keepsStreams ? {} : { WORKER__INVOKER__INACTIVITY_TIMEOUT: "0s" }),
        ...(clockMs === undefined ? {} : { NODE_OPTIONS: importOfClock(clockMs - Date.now()) }),
        ...settings,
      },
      ...others,
    });
    return new ServerProcess(node);
  }

  get ingress(): string {
    return this.#node.ingress;
  }

  /** Ends it as a crash does. */
  kill(): Promise<void> {
    return this.#node.dispose();
  }

  stop(): Promise<void> {
    return this.#node.end();
  }

  /** Resolves with the id of the deployment. */
  async register(uri: string): Promise<string> {
    return ((await this.manage("POST", "deployments", { uri })) as { id: string }).id;
  }

  /** Takes the path of a one-way call, and resolves with the id of its invocation. */
  async send(path: string, body?: unknown): Promise<string> {
    return ((await this.call(path, body)) as { invocationId: string }).invocationId;
  }

  /** Calls a handler; the answer is parsed. */
  call(path: string, body?: unknown, headers: Record<string, string> = {}): Promise<unknown> {
    return send(`${this.#node.ingress}/${path}`, { body, headers });
  }

  /** Asks the ingress without sending anything. */
  get(path: string, headers: Record<string, string> = {}): Promise<unknown> {
    return send(`${this.#node.ingress}/${path}`, { method: "GET", headers });
  }

  /** A request to the admin API. */
  manage(method: string, path: string, body?: unknown): Promise<unknown> {
    return send(`${this.#node.admin}/${path}`, { method, body, headers: this.adminHeaders });
  }

  /** Runs a command against it. */
  stet(...words: readonly string[]): Promise<string> {
    return outputOf(words, { env: { RESTATE_ADMIN_URL: this.#node.admin } });
  }

  /** Rows of a query. */
  async query(sql: string): Promise<Record<string, unknown>[]> {
    const { rows } = (await this.manage("POST", "query", { query: sql })) as {
      rows: Record<string, unknown>[];
    };
    return rows;
  }

  /** Resolves when the invocation has the status. */
  whenStatus(invocationId: string, status: string): Promise<void> {
    const sql = `SELECT status AS answer FROM sys_invocation WHERE id = '${invocationId}'`;
    return this.whenAnswer(sql, status);
  }

  /** Resolves when the column `answer` of the query's first row has the value. */
  async whenAnswer(sql: string, expected: unknown): Promise<void> {
    let last: unknown;
    for (let i = 0; i < POLLS_MAX; i++) {
      last = (await this.query(sql))[0]?.["answer"];
      if (last === expected) return;
      await new Promise((resolve) => setTimeout(resolve, POLL_MS));
    }
    throw new Error(`${sql} gives ${last}, not ${expected}`);
  }
}

/** A node reads the time of day from `Date.now` alone. */
function importOfClock(aheadMs: number): string {
  const source = `const { now } = Date; Date.now = () => now() + ${aheadMs};`;
  return `--import=data:text/javascript,${encodeURIComponent(source)}`;
}

interface Request {
  readonly method?: string;
  readonly body?: unknown;
  readonly headers?: Record<string, string>;
}

async function send(url: string, { method, body, headers }: Request): Promise<unknown> {
  const hasBody = body !== undefined;
  const response = await fetch(url, {
    method: method ?? "POST",
    headers: {
      accept: "application/json",
      ...(hasBody ? { "content-type": "application/json" } : {}),
      ...headers,
    },
    ...(hasBody ? { body: JSON.stringify(body) } : {}),
  });
  const text = await response.text();
  if (!response.ok) throw new Error(`${url} answered ${response.status}: ${text}`);
  return text === "" ? undefined : JSON.parse(text);
}
