import { randomUUID } from "node:crypto";
import { open, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { backoffMs } from "#async/backoff";
import { errorMessage } from "#base/error-message";
import type { AdminRequest } from "../admin/admin-client.ts";
import { JsonRowSplitter } from "../admin/row-splitter.ts";
import {
  EXIT_NETWORK,
  isTemporaryFailure,
  OperatorError,
  toCommandFailure,
  usageError,
} from "../operator/operator-error.ts";
import { ColumnReader } from "./columns.ts";
import type { ImportCommandRun } from "./import-command.ts";

/** Rows per page. Restate accepts at most 1,000 IDs in a batch. */
export const PAGE_ROWS_MAX = 500;
const PAGE_BYTES_MAX = 4 * 1024 * 1024;
/**
 * Idle timeout of a query. It is long because no data flows while Restate sorts, or while the
 * import waits for the Stet cluster to take rows.
 */
const SILENCE_MS_MAX = 10 * 60_000;
const RETRY = { firstMs: 200, maxMs: 5_000 };
const RETRIES_MAX = 16;

type Call = (path: string, request: AdminRequest) => Promise<unknown>;

/** Runs SQL queries on one server, either Restate or the cluster, with streaming and retries. */
export class SqlClient {
  readonly #run: ImportCommandRun;
  readonly #call: Call;

  constructor(run: ImportCommandRun, call: Call) {
    this.#run = run;
    this.#call = call;
  }

  async rows<Row>(query: string): Promise<Row[]> {
    const all: Row[] = [];
    await this.stream<Row>(query, (page) => void all.push(...page));
    return all;
  }

  /**
   * Counts rows.
   * @param from a table name, optionally followed by a WHERE clause
   */
  async count(from: string): Promise<number> {
    return (await this.one<{ n: number }>(`SELECT count(*) AS n FROM ${from}`)).get("n");
  }

  /** Runs a query that returns exactly one row. */
  async one<Row extends object>(query: string): Promise<ColumnReader<Row>> {
    const [row] = await this.rows<Row>(query);
    return new ColumnReader(`"${query}"`, row ?? ({} as Row));
  }

  /**
   * Passes the rows of a query to `take` as they arrive. While `take` runs, the scan blocks one of
   * Restate's few query threads, so `take` must not send requests to Restate.
   * @param isRepeatable whether `take` may receive rows again when the query is retried after a
   *   failure
   */
  async stream<Row>(query: string, take: Take<Row>, { isRepeatable = false } = {}): Promise<void> {
    let hasBegun = false;
    const read = async () => {
      const pages = new Pages<Row>((page) => {
        hasBegun = true;
        return take(page);
      });
      await this.#query(query, (piece) => pages.add(piece));
      await pages.end();
    };
    await withRetries(this.#run, read, () => isRepeatable || !hasBegun);
  }

  /**
   * Passes the rows of a query to `take` in pages. The whole response is saved to a temporary file
   * first, so `take` may send requests to Restate.
   */
  async eachPage<Row>(query: string, take: Take<Row>): Promise<void> {
    const path = join(tmpdir(), `stet-import-${randomUUID()}`);
    const file = await open(path, "ax+", 0o600).catch(blameFolder);
    try {
      // Unlink the open file, so that nothing is left behind if the command is killed.
      await rm(path);
      await withRetries(this.#run, async () => {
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
    const timeoutOptions = { timeoutMs: SILENCE_MS_MAX, onPiece: () => undefined };
    await this.#call("/query", { method: "POST", body: { query }, sink, ...timeoutOptions }).catch(
      (error) => Promise.reject(ownFailure ?? error),
    );
  }
}

type Take<Row> = (page: Row[]) => void | Promise<void>;

/** Collects the chunks of a response into pages of rows. */
class Pages<Row> {
  readonly #take: Take<Row>;
  readonly #rows: Row[] = [];
  #bytes = 0;
  readonly #splitter = new JsonRowSplitter((json) => {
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
      const advice = "Check that Restate and the cluster are running, and repeat the command";
      throw new OperatorError("NODE_UNREACHABLE", text, { exitCode: EXIT_NETWORK, advice });
    }
    if (this.#rows.length > 0) await this.#take(this.#rows);
  }
}

function blameFolder(error: unknown): never {
  throw usageError(`${tmpdir()} cannot be written: ${errorMessage(error)}. Set TMPDIR`);
}

/** Retries a request for about a minute while its server is unavailable or overloaded. */
export async function withRetries<T>(
  run: ImportCommandRun,
  send: () => Promise<T>,
  mayRepeat = () => true,
): Promise<T> {
  for (let retries = 0; ; retries++) {
    try {
      return await send();
    } catch (error) {
      const { code, message } = toCommandFailure(error);
      const isBusy = code === "PARTITION_OVERLOADED" || message.endsWith("Rate limited");
      if (!(isBusy || isTemporaryFailure(error)) || !mayRepeat() || retries === RETRIES_MAX)
        throw error;
      if (retries === 3) run.note(`Trying again: ${message}`);
      await run.environment.pause(backoffMs(RETRY, retries));
    }
  }
}
