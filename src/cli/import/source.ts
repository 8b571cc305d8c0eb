import { AdminClient, type AdminRequest } from "../admin/admin-client.ts";
import { EXIT_FORBIDDEN, OperatorError } from "../operator/operator-error.ts";
import { parseTimeoutMs } from "../operator/operator-values.ts";
import type { ImportCommandRun } from "./import-command.ts";
import { PAGE_ROWS_MAX, SqlClient, withRetries } from "./sql-client.ts";

/** Client for the Restate server that is being imported. */
export class RestateClient extends SqlClient {
  readonly url: string;
  readonly #run: ImportCommandRun;
  readonly #client: AdminClient;

  /** @param url of Restate's admin API, or of its ingress */
  constructor(run: ImportCommandRun, url: string) {
    super(run, (path, request) => this.call(path, request));
    const { options, environment } = run;
    const { variables } = environment;
    this.#run = run;
    const token = (options.fromToken ?? variables["STET_IMPORT_TOKEN"])?.trim();
    // Send the token only to URLs that the user gave. The ingress that Restate advertises may be on
    // another host, and without TLS.
    const isNamed = url === options.from || url === options.fromIngress;
    this.#client = new AdminClient({
      url,
      variables,
      token: isNamed ? token : undefined,
      connectTimeoutMs: parseTimeoutMs(options.connectTimeout),
      timeoutMs: parseTimeoutMs(options.requestTimeout),
      skipsTlsVerify: options.insecureSkipTlsVerify === true,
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

  /** Pauses or resumes invocations in batches. Restate skips those that have ended meanwhile. */
  async operate(verb: "pause" | "resume", ids: readonly string[]): Promise<void> {
    for (let from = 0; from < ids.length; from += PAGE_ROWS_MAX) {
      const body = { invocation_ids: ids.slice(from, from + PAGE_ROWS_MAX) };
      const path = `/internal/invocations_batch_operations/${verb}`;
      await withRetries(this.#run, () => this.call(path, { method: "POST", body }));
    }
  }
}

/**
 * Rethrows an error with advice about Restate, since the default advice refers to `--admin` and its
 * token.
 */
function blameSource(error: unknown): never {
  if (!(error instanceof OperatorError)) throw error;
  const { code, message, exitCode } = error;
  const advice =
    exitCode === EXIT_FORBIDDEN
      ? "Give its token with --from-token or STET_IMPORT_TOKEN"
      : "Check that --from names the admin API of a running Restate, and repeat the command";
  throw new OperatorError(code, `Restate: ${message}`, { exitCode, advice });
}
