import { randomUUID } from "node:crypto";
import { open, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { backoffMs } from "#async/backoff";
import { errorMessage } from "#base/error-message";
import { AdminClient, type AdminRequest } from "../admin/admin-client.ts";
import { RowSplitter } from "../admin/row-splitter.ts";
import {
  describeFailure,
  EXIT_FORBIDDEN,
  EXIT_NETWORK,
  isTemporary,
  OperatorError,
  usageError,
} from "../operator/operator-error.ts";
import { parseTimeoutMs } from "../operator/operator-values.ts";
import type { ImportRun } from "./import-command.ts";

/** Restate takes at most 1,000 ids in a batch. */
const PAGE_ROWS_MAX = 500;
const PAGE_BYTES_MAX = 4 * 1024 * 1024;
/** A query is silent while Restate sorts, and while its reader waits for the cluster. */
const SILENCE_MS_MAX = 10 * 60_000;
const RETRY = { firstMs: 200, maxMs: 5_000 };
const RETRIES_MAX = 16;

/** The Restate server that is imported. */
export class Source {
  readonly url: string;
  readonly #run: ImportRun;
  readonly #client: AdminClient;

  /** @param url of its admin API, or of its ingress */
  constructor(run: ImportRun, url: string) {
    const { options, environment } = run;
    const { variables } = environment;
    this.#run = run;
    const token = (options.fromToken ?? variables["STET_IMPORT_TOKEN"])?.trim();
    // The ingress that Restate advertises may be on another host, and without TLS.
    const isNamed = url === options.from || url === options.fromIngress;
    this.#client = new AdminClient({
      url,
      variables,
      token: isNamed ? token : undefined,
      connectTimeoutMs: parseTimeoutMs(options.connectTimeout),
      timeoutMs: parseTimeoutMs(options.requestTimeout),
      trustsAnyone: options.insecureSkipTlsVerify === true,
      ...(options.verbose && { onAnswer: (line) => run.note(`Restate: ${line}`) }),
    });
    this.url = this.#client.shownUrl.replace(/\/+$/, "");
  }

  call<T>(path: string, request?: AdminRequest): Promise<T> {
    return this.#client.call<T>(path, request).catch(blameSource);
  }

  fetch(path: string, request?: AdminRequest): Promise<Buffer> {
    return this.#client.fetch(path, request).catch(blameSource);
  }

  /** Restate skips the invocations that have ended meanwhile. */
  async operate(verb: "pause" | "resume", ids: readonly string[]): Promise<void> {
    for (let from = 0; from < ids.length; from += PAGE_ROWS_MAX) {
      const body = { invocation_ids: ids.slice(from, from + PAGE_ROWS_MAX) };
      const path = `/internal/invocations_batch_operations/${verb}`;
      await persist(this.#run, () => this.call(path, { method: "POST", body }));
    }
  }

  async rows<Row>(query: string): Promise<Row[]> {
    const all: Row[] = [];
    await this.stream<Row>(query, (page) => void all.push(...page));
    return all;
  }

  /** @param from a table, with or without a condition */
  async count(from: string): Promise<number> {
    const [row] = await this.rows<{ n: number }>(`SELECT count(*) AS n FROM ${from}`);
    return row?.n ?? 0;
  }

  /**
   * Hands over the rows of a query as they arrive. While `take` is busy, the scan blocks one of
   * Restate's few threads for queries, so `take` must not ask Restate for anything.
   */
  async stream<Row>(query: string, take: Take<Row>): Promise<void> {
    let hasBegun = false;
    const read = async () => {
      const pages = new Pages<Row>((page) => {
        hasBegun = true;
        return take(page);
      });
      await this.#query(query, (piece) => pages.add(piece));
      await pages.end();
    };
    await persist(this.#run, read, () => !hasBegun);
  }

  /** Reads the whole answer into a temporary file first, so `take` may ask Restate for more. */
  async eachPage<Row>(query: string, take: Take<Row>): Promise<void> {
    const path = join(tmpdir(), `stet-import-${randomUUID()}`);
    const file = await open(path, "ax+", 0o600).catch(blameFolder);
    try {
      // Nothing stays behind if the command is killed.
      await rm(path);
      await persist(this.#run, async () => {
        await file.truncate();
        await this.#query(query, (piece) => file.appendFile(piece).catch(blameFolder));
      });
      const pages = new Pages(take);
      for await (const piece of file.createReadStream({ start: 0 })) await pages.add(piece);
      await pages.end();
    } finally {
      await file.close();
    }
  }

  async #query(query: string, take: (piece: Buffer) => Promise<void>): Promise<void> {
    let ownFailure: unknown;
    const sink = (piece: Buffer): Promise<void> =>
      take(piece).catch((error) => {
        ownFailure = error;
        throw error;
      });
    const patience = { timeoutMs: SILENCE_MS_MAX, onPiece: () => undefined };
    await this.call("/query", { method: "POST", body: { query }, sink, ...patience }).catch(
      (error) => Promise.reject(ownFailure ?? error),
    );
  }
}

type Take<Row> = (page: Row[]) => void | Promise<void>;

/** Turns the pieces of an answer into pages of rows. */
class Pages<Row> {
  readonly #take: Take<Row>;
  readonly #rows: Row[] = [];
  #bytes = 0;
  readonly #splitter = new RowSplitter((json) => {
    this.#rows.push(JSON.parse(json.toString()));
    this.#bytes += json.length;
  });

  constructor(take: Take<Row>) {
    this.#take = take;
  }

  async add(piece: Buffer): Promise<void> {
    this.#splitter.add(piece);
    for (; this.#rows.length >= PAGE_ROWS_MAX || this.#bytes >= PAGE_BYTES_MAX; this.#bytes = 0)
      await this.#take(this.#rows.splice(0, PAGE_ROWS_MAX));
  }

  async end(): Promise<void> {
    if (!this.#splitter.isWhole) {
      const text = "The answer to a query broke off";
      blameSource(new OperatorError("NODE_UNREACHABLE", text, { exitCode: EXIT_NETWORK }));
    }
    if (this.#rows.length > 0) await this.#take(this.#rows);
  }
}

function blameFolder(error: unknown): never {
  throw usageError(`${tmpdir()} cannot be written: ${errorMessage(error)}. Set TMPDIR`);
}

/** Repeats a request for about a minute while its server is away or busy. */
export async function persist<T>(
  run: ImportRun,
  ask: () => Promise<T>,
  mayRepeat = () => true,
): Promise<T> {
  for (let retries = 0; ; retries++) {
    try {
      return await ask();
    } catch (error) {
      const { code, message } = describeFailure(error);
      const isBusy = code === "PARTITION_OVERLOADED" || message.endsWith("Rate limited");
      if (!(isBusy || isTemporary(error)) || !mayRepeat() || retries === RETRIES_MAX) throw error;
      if (retries === 3) run.note(`Trying again: ${message}`);
      await run.environment.pause(backoffMs(RETRY, retries));
    }
  }
}

/** The usual advice is about `--admin` and its token. */
function blameSource(error: unknown): never {
  if (!(error instanceof OperatorError)) throw error;
  const { code, message, exitCode } = error;
  const advice =
    exitCode === EXIT_FORBIDDEN
      ? "Give its token with --from-token or STET_IMPORT_TOKEN"
      : "Check that --from names the admin API of a running Restate, and repeat the command";
  throw new OperatorError(code, `Restate: ${message}`, { exitCode, advice });
}
