import { backoffMs } from "#async/backoff";
import { AdminClient, type AdminRequest } from "../admin/admin-client.ts";
import { RowSplitter } from "../admin/row-splitter.ts";
import {
  describeFailure,
  EXIT_FORBIDDEN,
  EXIT_NETWORK,
  isTemporary,
  OperatorError,
} from "../operator/operator-error.ts";
import { parseTimeoutMs } from "../operator/operator-values.ts";
import type { ImportRun } from "./import-command.ts";

/** Restate takes at most 1,000 ids in a batch. */
const PAGE_ROWS_MAX = 500;
const PAGE_BYTES_MAX = 4 * 1024 * 1024;
/** A query is silent while Restate sorts, and while its reader waits for the cluster. */
const SILENCE_MS_MAX = 30 * 60_000;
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
    this.url = url.replace(/\/+$/, "");
    this.#client = new AdminClient({
      url,
      variables,
      token: options.fromToken ?? variables["STET_IMPORT_TOKEN"],
      connectTimeoutMs: parseTimeoutMs(options.connectTimeout),
      timeoutMs: parseTimeoutMs(options.requestTimeout),
      trustsAnyone: options.insecureSkipTlsVerify === true,
      ...(options.verbose && { onAnswer: (line) => run.note(`Restate: ${line}`) }),
    });
  }

  call<T>(path: string, request?: AdminRequest): Promise<T> {
    return this.#client.call<T>(path, request).catch(blameSource);
  }

  fetch(path: string): Promise<Buffer> {
    return this.#client.fetch(path).catch(blameSource);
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
    await this.eachPage<Row>(query, (page) => void all.push(...page));
    return all;
  }

  /** @param from a table, with or without a condition */
  async count(from: string): Promise<number> {
    const [row] = await this.rows<{ n: number }>(`SELECT count(*) AS n FROM ${from}`);
    return row?.n ?? 0;
  }

  /** Hands over the rows of a query as they arrive. Restate waits while `take` is busy. */
  async eachPage<Row>(query: string, take: (page: Row[]) => void | Promise<void>): Promise<void> {
    let hasBegun = false;
    const read = () =>
      this.#read<Row>(query, (page) => {
        hasBegun = true;
        return take(page);
      });
    await persist(this.#run, read, () => !hasBegun);
  }

  async #read<Row>(query: string, take: (page: Row[]) => void | Promise<void>): Promise<void> {
    const rows: Row[] = [];
    let bytes = 0;
    let ownFailure: unknown;
    const splitter = new RowSplitter((json) => {
      rows.push(JSON.parse(json.toString()));
      bytes += json.length;
    });
    const sink = async (piece: Buffer): Promise<void> => {
      splitter.add(piece);
      try {
        for (; rows.length >= PAGE_ROWS_MAX || bytes >= PAGE_BYTES_MAX; bytes = 0)
          await take(rows.splice(0, PAGE_ROWS_MAX));
      } catch (error) {
        ownFailure = error;
        throw error;
      }
    };
    const patience = { timeoutMs: SILENCE_MS_MAX, onPiece: () => undefined };
    await this.call("/query", { method: "POST", body: { query }, sink, ...patience }).catch(
      (error) => Promise.reject(ownFailure ?? error),
    );
    if (!splitter.isWhole) {
      const text = "The answer to a query broke off";
      blameSource(new OperatorError("NODE_UNREACHABLE", text, { exitCode: EXIT_NETWORK }));
    }
    if (rows.length > 0) await take(rows);
  }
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
