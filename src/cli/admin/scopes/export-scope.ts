/** `stet scopes export`: writes all data of a scope as JSON lines. */
import type { Command } from "commander";
import { printJson, reformatJson } from "#base/json-text";
import type { PayloadPage } from "#core/api-types/views";
import { DESTROYED_TEXT } from "#core/model/index";
import { adminCommand, type CommandRun, withAction } from "../../command.ts";
import { notFound, OperatorError } from "../../operator/operator-error.ts";
import { payloadJsonFields } from "../calls/payloads.ts";
import { JsonRowSplitter } from "../row-splitter.ts";
import { checkScope } from "../scope-option.ts";
import { sqlLiteral, sqlOneOf } from "../sql-text.ts";
import { ExportFile } from "./export-file.ts";
import {
  clusterSupportsStreams,
  hasRestrictedToken,
  renderScopeCounts,
  schedulesInScope,
  scopeRowsSqlClause,
} from "./scope-data.ts";

/** The admin API returns the payloads of at most this many invocations per request. */
const INVOCATIONS_AT_ONCE = 100;
/**
 * The number of invocation IDs per query. It is large because each query may scan all invocations
 * of the scope.
 */
const IDS_AT_ONCE = 50_000;
const JOURNAL_COLUMNS = "id, index, entry_type, name, appended_at, payload_utf8, entry_json";
const PROGRESS_EVERY = 1_000;

export function exportScopeCommand(): Command {
  const command = adminCommand("export", "write all data of a scope to a file of JSON lines")
    .argument("<scope>", "the scope")
    .argument("<file>", "where to write it")
    .option("-f, --force", "replace the file if it exists");
  return withAction<{ readonly force?: true }>(command, async (run) => {
    const [given = "", path = ""] = run.parameters;
    const scope = checkScope(given);
    // Fail early if the token's role may not read payloads: the node refuses this empty query for
    // such a role.
    await run.client.query("SELECT value FROM state LIMIT 0");
    const isLimited = await hasRestrictedToken(run.client);
    const file = new ExportFile(path, run.options.force === true);
    const exported = new ScopeExport(run, scope, file);
    try {
      await exported.write();
      if (Object.keys(file.counts).length === 0) {
        const reach = isLimited ? " within the limits of this token" : "";
        throw notFound(`The scope ${scope} has no data${reach}`);
      }
      file.finish();
    } finally {
      file.discard();
      run.terminal.status("");
    }
    const { counts } = file;
    const text = () => `${renderScopeCounts(run, counts)}\nWrote the scope ${scope} to ${path}`;
    run.report({ scope, file: path, counts, is_limited: isLimited }, text);
    if (isLimited) run.note("This token has limits: the file has only what is within them");
    if (exported.hasDestroyedValues)
      run.terminal.note(`Warning: in place of some values, the file has "${DESTROYED_TEXT}"`);
  });
}

class ScopeExport {
  hasDestroyedValues = false;
  readonly #run: CommandRun;
  readonly #scope: string;
  readonly #file: ExportFile;
  #lineCount = 0;

  constructor(run: CommandRun, scope: string, file: ExportFile) {
    this.#run = run;
    this.#scope = scope;
    this.#file = file;
  }

  async write(): Promise<void> {
    const { client } = this.#run;
    const all = (table: string) => `SELECT * ${scopeRowsSqlClause(table, this.#scope)}`;
    await this.#copy("state", all("state"));
    await this.#copy("promise", all("sys_promise"));
    if (await clusterSupportsStreams(client, this.#scope)) {
      await this.#copy("stream", all("sys_streams"));
      await this.#copy("stream_message", all("sys_stream_messages"));
    }
    for await (const page of schedulesInScope(client, this.#scope)) {
      for (const schedule of page) this.#addValue("schedule", schedule);
    }
    for (let after: string | undefined = ""; after !== undefined;) {
      const from = scopeRowsSqlClause("sys_invocation_status", this.#scope);
      const rows: readonly { readonly id: string }[] = await client.rows(
        `SELECT id ${from} AND id > ${sqlLiteral(after)} ORDER BY id LIMIT ${IDS_AT_ONCE}`,
      );
      const ids = rows.map(({ id }) => id);
      for (let start = 0; start < ids.length; start += INVOCATIONS_AT_ONCE) {
        await this.#copyInvocations(ids.slice(start, start + INVOCATIONS_AT_ONCE));
      }
      after = ids[IDS_AT_ONCE - 1];
    }
  }

  async #copyInvocations(ids: readonly string[]): Promise<void> {
    const where = `WHERE ${sqlOneOf("id", ids)}`;
    await this.#copy("invocation", `SELECT * FROM sys_invocation ${where} ORDER BY id`);
    await this.#copy("journal_entry", `SELECT ${JOURNAL_COLUMNS} FROM sys_journal ${where}`);
    await this.#copy("journal_event", `SELECT * FROM sys_journal_events ${where}`);
    // Read payloads separately, since a result may be retained longer than its journal.
    for (let left: readonly string[] = ids; left.length > 0;) {
      const page: PayloadPage = await this.#run.client.call("/stet/payloads", {
        query: { ids: left.join() },
      });
      for (const [id, payloads] of Object.entries(page.payloads)) {
        const fields = Object.entries(payloads).map(([name, encoded]) =>
          payloadJsonFields(name, Buffer.from(encoded, "base64")),
        );
        this.#addValue("payloads", Object.assign({ id }, ...fields));
      }
      left = page.left;
    }
  }

  /** Writes the rows of a query as they arrive. */
  async #copy(kind: string, query: string): Promise<void> {
    const rows = new JsonRowSplitter((row) => this.#add(kind, row));
    await this.#run.client.query(query, undefined, (piece) => rows.add(piece));
    if (rows.isWhole) return;
    throw new OperatorError("QUERY_FAILED", `The node has not sent all rows of the kind ${kind}`);
  }

  #addValue(kind: string, value: unknown): void {
    this.#add(kind, Buffer.from(reformatJson(printJson(value))));
  }

  #add(kind: string, row: Buffer): void {
    this.#file.add(kind, row);
    this.hasDestroyedValues ||= row.includes(DESTROYED_TEXT);
    if (++this.#lineCount % PROGRESS_EVERY > 0) return;
    this.#run.terminal.status(`${this.#lineCount} lines, now of the kind ${kind}`);
  }
}
