import type { ClientRequest, IncomingMessage, RequestOptions } from "node:http";
import { parseJsonKeepingText, printJson } from "#base/json-text";
import type { InvocationList } from "#core/api-types/lists";
import { type ErrorCode, findErrorDefinition } from "#core/errors/index";
import {
  connectionFailureReason,
  EXIT_FORBIDDEN,
  EXIT_NETWORK,
  EXIT_NOT_FOUND,
  EXIT_SERVER,
  type ExitCode,
  OperatorError,
} from "../operator/operator-error.ts";
import type { EnvironmentVariables } from "./admin-address.ts";
import { loadClientTlsOptions } from "./client-certificate.ts";

/** Connection settings for the admin API. */
export interface AdminClientOptions {
  /** `http://…`, `https://…`, or `unix:` and a path. */
  readonly url: string;
  readonly token: string | undefined;
  readonly connectTimeoutMs: number;
  readonly timeoutMs: number;
  /** Extends the timeout of a SQL query for as long as the node responds to probes. */
  readonly extendsQueryTimeout?: boolean;
  /** Receives a status text while a query waits, and an empty string when the query ends. */
  readonly onWaiting?: (text: string) => void;
  /** Skips the verification of the server's certificate. */
  readonly skipsTlsVerify: boolean;
  /** Environment variables, which may name certificate files. */
  readonly variables: EnvironmentVariables;
  /** Receives a log line for each response. */
  readonly onAnswer?: (line: string) => void;
}

/** A request to the admin API. Callers escape names in its path with `urlPath`. */
export interface AdminRequest {
  readonly method?: "GET" | "POST" | "PUT" | "PATCH" | "DELETE";
  readonly query?: Readonly<Record<string, string | number | boolean | undefined>>;
  /** Sent as JSON, unless it is bytes. */
  readonly body?: unknown;
  readonly accept?: string;
  readonly headers?: Readonly<Record<string, string>>;
  /**
   * A successful response without this header comes from another kind of server, and is rejected.
   */
  readonly expectedHeader?: string;
  /** Overrides the client's request timeout. */
  readonly timeoutMs?: number;
  /**
   * The JSON path of a payload in the response that must not be parsed, and is returned as
   * `JsonText`. See `parseJsonKeepingText`.
   */
  readonly keeps?: readonly string[];
  /** Called with each chunk of the response. If this is set, each chunk restarts the timeout. */
  readonly onPiece?: (piece: Buffer) => void;
  /**
   * Consumes the chunks of a successful response, which is then not buffered and may have any size.
   */
  readonly sink?: ((piece: Buffer) => void | Promise<void>) | undefined;
  /**
   * A probe that runs periodically. When it resolves, the node is alive and the timeout restarts.
   */
  readonly probe?: () => Promise<void>;
  /**
   * Set this if the node answers with SQL. It limits the duration of a query, but may have to build
   * its index first, which takes longer.
   */
  readonly runsSql?: true;
  /** Aborts the request. */
  readonly signal?: AbortSignal | undefined;
}

const JSON_TYPE = "application/json";
/** Maximum size of a buffered response. It is larger than any page of results. */
const RESPONSE_BYTES_MAX = 512 * 1_024 * 1_024;
/** Number of liveness probes per timeout period. `PROBES_MAX` limits their total for a request. */
const PROBES_PER_TIMEOUT = 6;
const PROBES_MAX = 900;

/**
 * HTTP client for the admin API of a node. It adds the token, enforces timeouts, and turns error
 * responses into an `OperatorError` with an exit code.
 */
export class AdminClient {
  readonly #options: AdminClientOptions;

  constructor(options: AdminClientOptions) {
    this.#options = options;
  }

  get url(): string {
    return this.#options.url;
  }

  /** The URL for messages, without the user and password that a proxy may need. */
  get shownUrl(): string {
    return this.url.replace(/^(\w+:\/\/)?[^/]*@/, "$1");
  }

  /**
   * Whether requests carry a token. A token may be restricted, so an empty result does not prove
   * that nothing exists.
   */
  get hasToken(): boolean {
    return this.#options.token !== undefined;
  }

  get timeoutMs(): number {
    return this.#options.timeoutMs;
  }

  /**
   * Sends a request and parses the response as JSON. Returns undefined if the body is empty.
   * @throws OperatorError if the node refuses the request or does not respond
   */
  async call<T>(path: string, request: AdminRequest = {}): Promise<T> {
    return this.#parse<T>(path, await this.fetch(path, request), request.keeps);
  }

  #parse<T>(path: string, bytes: Buffer, keeps?: readonly string[]): T {
    try {
      const text = bytes.toString();
      return (text === "" ? undefined : parseJsonKeepingText(text, keeps)) as T;
    } catch {
      const words = `${this.shownUrl} answers ${path} with something else than JSON`;
      throw new OperatorError("REFUSED", words);
    }
  }

  /** Fetches a resource that may not exist. Returns undefined for status 404. */
  async find<T>(path: string, request: AdminRequest = {}): Promise<T | undefined> {
    try {
      return await this.call<T>(path, request);
    } catch (error) {
      if ((error as OperatorError).exitCode === EXIT_NOT_FOUND) return undefined;
      throw error;
    }
  }

  /**
   * Returns the rows of a SQL query. Null columns are left out.
   * @param payload a payload column that the caller requires; the query must also select its
   *   `…_length`
   * @throws OperatorError `ROLE_INSUFFICIENT` if the token may not read that column
   */
  async rows<T>(query: string, payload?: string): Promise<readonly T[]> {
    const bytes = await this.query(query);
    const { rows } = this.#parse<{ readonly rows: readonly T[] }>("/query", bytes);
    if (payload !== undefined && rows.some((row) => isWithheld(row as Row, payload))) {
      const words = "The role of this token does not see payloads, and this command needs them";
      const advice = "Use a token with the role operator or admin";
      throw new OperatorError("ROLE_INSUFFICIENT", words, { exitCode: EXIT_FORBIDDEN, advice });
    }
    return rows;
  }

  /** Runs a SQL query and returns the response body. */
  query(query: string, accept = JSON_TYPE, sink?: AdminRequest["sink"]): Promise<Buffer> {
    return this.fetch("/query", { method: "POST", body: { query }, accept, sink, runsSql: true });
  }

  /**
   * Sends a request and returns the response body.
   * @throws OperatorError if the node refuses the request or does not respond
   */
  async fetch(path: string, request: AdminRequest = {}): Promise<Buffer> {
    const { extendsQueryTimeout: isPatient = false, onWaiting } = this.#options;
    if (!isPatient || request.runsSql !== true) return this.#send(path, request);
    const onPiece = (): void => undefined;
    const probes = new AbortController();
    const probe = () => this.#probe(probes.signal);
    try {
      return await this.#send(path, { ...request, onPiece, probe });
    } finally {
      probes.abort();
      onWaiting?.("");
    }
  }

  /** A busy node may take long to start its query process, so its health counts too. */
  async #probe(signal: AbortSignal): Promise<void> {
    const asked = [this.#reportProgress(signal), this.fetch("/health", { signal })];
    const answers = asked.map((answer) =>
      answer.catch((error: OperatorError) => {
        // An error response also proves that the node is alive.
        if (NO_RESPONSE_CODES.has(error.code)) throw error;
      }),
    );
    await Promise.any(answers);
  }

  /** Reports whether the query is waiting for the index or is running. */
  async #reportProgress(signal: AbortSignal): Promise<void> {
    const { indexing } = await this.call<Pick<InvocationList, "indexing">>("/stet/invocations", {
      query: { limit: 1, wait: "0s" },
      signal,
    });
    const percent = Math.floor((indexing?.part ?? 0) * 100);
    this.#options.onWaiting?.(indexing ? `indexing: ${percent} %` : "busy with the query");
  }

  async #send(path: string, given: AdminRequest): Promise<Buffer> {
    const { method = "GET", query = {}, body, accept = JSON_TYPE } = given;
    const { token, onAnswer } = this.#options;
    const search = new URLSearchParams();
    for (const [name, value] of Object.entries(query)) {
      if (value !== undefined) search.set(name, String(value));
    }
    const target = search.size === 0 ? path : `${path}?${search}`;
    const type = body instanceof Uint8Array ? "application/octet-stream" : JSON_TYPE;
    const startedAt = performance.now();
    const request = await this.#open(target, {
      method,
      signal: given.signal,
      headers: {
        accept,
        ...(body === undefined ? {} : { "content-type": type }),
        ...(token === undefined ? {} : { authorization: `Bearer ${token}` }),
        ...given.headers,
      },
    });
    const { answer, bytes } = await this.#exchange(request, given).catch((error: Error) => {
      throw error instanceof OperatorError ? error : unreachable(this.shownUrl, error);
    });
    const { statusCode: status = 0 } = answer;
    const tookMs = Math.round(performance.now() - startedAt);
    onAnswer?.(`${method} ${target}: ${status}, ${bytes.length} bytes in ${tookMs} ms`);
    if (status < 200 || status > 299) throw refusalOf(answer, bytes.toString());
    if (given.expectedHeader !== undefined && !(given.expectedHeader in answer.headers)) {
      const words = `${this.shownUrl} answers without the header ${given.expectedHeader}`;
      throw new OperatorError("REFUSED", words);
    }
    return bytes;
  }

  /** Opens a request, and loads only the HTTP or HTTPS module that the address needs. */
  async #open(path: string, options: RequestOptions): Promise<ClientRequest> {
    const { url, skipsTlsVerify: trustsAnyone, variables } = this.#options;
    const socketPath = /^unix:(?:\/\/)?(\/.*)$/.exec(url)?.[1];
    if (socketPath !== undefined) {
      const { request } = await import("node:http");
      return request({ ...options, socketPath, path });
    }
    const isUrl = URL.canParse(url) && /^https?:/.test(url);
    if (!isUrl) {
      const words = `"${this.shownUrl}" is not an address such as http://localhost:9070`;
      throw new OperatorError("USAGE", words, { exitCode: 2 });
    }
    const target = new URL(`${url.replace(/\/+$/, "")}${path}`);
    if (target.protocol === "http:") return (await import("node:http")).request(target, options);
    const [{ request }, { trustSystemCertificates }] = await Promise.all([
      import("node:https"),
      import("#platform/outbound/index"),
    ]);
    trustSystemCertificates(variables);
    const own = await loadClientTlsOptions(variables);
    return request(target, { ...options, ...own, rejectUnauthorized: !trustsAnyone });
  }

  async #exchange(
    request: ClientRequest,
    { body, onPiece, sink, probe, timeoutMs = this.timeoutMs }: AdminRequest,
  ): Promise<{ readonly answer: IncomingMessage; readonly bytes: Buffer }> {
    const { connectTimeoutMs } = this.#options;
    const { promise, resolve, reject } = Promise.withResolvers<IncomingMessage>();
    const whole = setTimeout(() => request.destroy(tooSlow(this.shownUrl, timeoutMs)), timeoutMs);
    const connecting = setTimeout(() => {
      request.destroy(new Error(`no connection within ${connectTimeoutMs} ms`));
    }, connectTimeoutMs);
    const stopProbing = startProbing(probe, timeoutMs / PROBES_PER_TIMEOUT, () => whole.refresh());
    request.once("socket", (socket) => {
      if (socket.connecting) socket.once("connect", () => clearTimeout(connecting));
      else clearTimeout(connecting);
    });
    request.once("response", resolve);
    request.on("error", reject);
    request.end(body === undefined || body instanceof Uint8Array ? body : printJson(body));
    try {
      const answer = await promise;
      const onChunk = (chunk: Buffer): void => {
        if (onPiece === undefined) return;
        whole.refresh();
        onPiece(chunk);
      };
      if (sink !== undefined && answer.statusCode === 200) {
        for await (const chunk of answer) {
          onChunk(chunk as Buffer);
          await sink(chunk as Buffer);
        }
        return { answer, bytes: Buffer.alloc(0) };
      }
      return { answer, bytes: await readAll(answer, onChunk) };
    } finally {
      stopProbing();
      clearTimeout(whole);
      clearTimeout(connecting);
    }
  }
}

/** Probes periodically whether a node is alive. The returned function stops the probes. */
function startProbing(
  probe: (() => Promise<void>) | undefined,
  everyMs: number,
  onYes: () => void,
): () => void {
  if (probe === undefined) return () => undefined;
  let probeCount = 0;
  let isOver = false;
  const timer = setInterval(async () => {
    if (++probeCount > PROBES_MAX) return;
    const isYes = await probe().then(
      () => true,
      () => false,
    );
    if (isYes && !isOver) onYes();
  }, everyMs);
  return () => {
    isOver = true;
    clearInterval(timer);
  };
}

async function readAll(answer: IncomingMessage, onChunk: (chunk: Buffer) => void): Promise<Buffer> {
  const chunks: Buffer[] = [];
  let length = 0;
  for await (const chunk of answer) {
    length += (chunk as Buffer).length;
    if (length > RESPONSE_BYTES_MAX) {
      const words = `The answer has more than ${RESPONSE_BYTES_MAX} bytes`;
      throw new OperatorError("REFUSED", words, { advice: "Ask for fewer rows, with LIMIT" });
    }
    chunks.push(chunk as Buffer);
    onChunk(chunk as Buffer);
  }
  return Buffer.concat(chunks);
}

/** Error codes that mean that a node is unreachable or unresponsive. */
const NO_RESPONSE_CODES: ReadonlySet<string> = new Set(["NODE_UNREACHABLE", "CALL_TIMED_OUT"]);

/**
 * Builds the error for a timeout. The node accepted the connection, so the error does not advise
 * starting a node.
 */
function tooSlow(url: string, timeoutMs: number): OperatorError {
  const words = `The node at ${url} is busy: it has not answered within ${timeoutMs / 1_000} s`;
  return new OperatorError("CALL_TIMED_OUT", words, { exitCode: EXIT_NETWORK });
}

function unreachable(url: string, error: Error): OperatorError {
  return new OperatorError(
    "NODE_UNREACHABLE",
    `Nothing answers at ${url}: ${connectionFailureReason(error)}`,
    {
      exitCode: EXIT_NETWORK,
      cause: error,
      advice:
        "Start a node, or name the admin API of another one with --admin or RESTATE_ADMIN_URL",
    },
  );
}

type Row = Readonly<Record<string, unknown>>;

/**
 * Whether the server hid the column's value: the value is missing although its length is positive.
 */
function isWithheld(row: Row, column: string): boolean {
  return row[column] === undefined && Number(row[`${column}_length`]) > 0;
}

/**
 * Builds the error for an error response. A node describes the problem in JSON, but a proxy may
 * send any body.
 */
function refusalOf({ statusCode: status = 0, headers }: IncomingMessage, text: string) {
  const known = String(headers["stet-error"] ?? "");
  const code = findErrorDefinition(known) === undefined ? "REFUSED" : (known as ErrorCode);
  const said = messageOf(text) || `The admin API answered with status ${status}`;
  const advice =
    code === "UNAUTHENTICATED" ? { advice: "Set RESTATE_AUTH_TOKEN, or sign in: stet login" } : {};
  return new OperatorError(code, said, { exitCode: exitCodeOf(status, code), ...advice });
}

function exitCodeOf(status: number, code: ErrorCode): ExitCode {
  if (status === 404) return EXIT_NOT_FOUND;
  if (status === 422 || code === "INVALID_ARGUMENT") return 2;
  if (status === 401 || status === 403) return EXIT_FORBIDDEN;
  return status >= 500 ? EXIT_SERVER : 1;
}

function messageOf(text: string): string {
  try {
    const { message = text } = JSON.parse(text) as { readonly message?: string };
    // Some error messages begin with their error code twice, because Restate's tools expect that.
    // Remove the duplicate.
    return message.replace(/^(\[\w+\] )\1/, "$1");
  } catch {
    // The body is not JSON. If it is a proxy's HTML page, show only its title.
    if (!/^\s*<(!doctype )?html/i.test(text)) return text.trim();
    const title = /<title>([^<]+)/i.exec(text)?.[1]?.trim();
    return title ? `The answer is a web page: ${title}` : "";
  }
}
