import { useSignal } from "@preact/signals";
import { useEffect, useRef } from "preact/hooks";
import { runSql, type SqlResult } from "../../api/client.ts";
import { useShortcuts } from "../../frame/keys.ts";
import { useResource } from "../../frame/resource.ts";
import { currentView, linkTo, updateUrlQuery } from "../../frame/router.ts";
import { counted, escapeInvisible, formatDuration } from "../../model/format.ts";
import type { Sentence } from "../../model/sentence.ts";
import { PageHead } from "../../parts/page-head.tsx";
import { saveFile } from "../../parts/save-file.ts";
import { SaveView } from "../../parts/save-view.tsx";
import { addToSqlHistory } from "./history.ts";
import { ResultTable } from "./result-table.tsx";
import { loadSqlSchema, SqlSidePanel } from "./side-panel.tsx";
import { insertText, StatementField } from "./statement-field.tsx";
import { toCsv } from "./to-csv.ts";

const EXAMPLES = [
  [
    "What fails most",
    `SELECT target_service_name, last_failure, count(*) AS runs
FROM sys_invocation WHERE status = 'backing-off' GROUP BY ALL ORDER BY runs DESC`,
  ],
  ["State of objects", "SELECT service_name, service_key, key, value_utf8 FROM state LIMIT 100"],
  [
    "Longest waits",
    `SELECT target, status, modified_at FROM sys_invocation
WHERE status = 'suspended' ORDER BY modified_at LIMIT 100`,
  ],
] as const;

type Answer =
  | { readonly kind: "none" }
  | { readonly kind: "asking" }
  | { readonly kind: "problem"; readonly problem: string }
  | ({ readonly kind: "rows"; readonly tookMs: number } & SqlResult);

/**
 * The SQL page: an editor, its results and the schema. The statement is part of the URL, so that it
 * can be shared.
 */
export function SqlPage() {
  const statement = currentView.value.query.get("q") ?? "";
  const field = useRef<HTMLTextAreaElement>(null);
  const answer = useSignal<Answer>({ kind: "none" });
  const runCount = useSignal(0);
  useEffect(() => {
    if (field.current !== null) field.current.value = statement;
    if (statement === "") {
      answer.value = { kind: "none" };
      return undefined;
    }
    addToSqlHistory(statement);
    const controller = new AbortController();
    const startMs = performance.now();
    answer.value = { kind: "asking" };
    runSql(statement, controller.signal).then(
      (found) => {
        answer.value = { kind: "rows", ...found, tookMs: performance.now() - startMs };
      },
      (error: Error) => {
        if (!controller.signal.aborted) answer.value = { kind: "problem", problem: error.message };
      },
    );
    return () => controller.abort();
  }, [statement, runCount.value]);
  useShortcuts([{ key: "s", does: "write a statement", run: () => field.current?.focus() }]);
  const run = (text: string): void => {
    if (text.trim() === statement) runCount.value += 1;
    else updateUrlQuery({ q: text.trim() }, false);
  };
  const schema = useResource("schema", loadSqlSchema).state.value.value ?? new Map();
  const { value } = answer;
  return (
    <>
      <PageHead {...describe(value)}>{statement !== "" && <SaveView />}</PageHead>
      <div class="split fills sql">
        <div>
          <StatementField field={field} schema={schema} run={run} />
          <div class="buttons">
            <button type="button" class="main" onClick={() => run(field.current?.value ?? "")}>
              Run
            </button>
            <span class="soft small hints">
              <kbd>Ctrl Enter</kbd> runs <kbd>Tab</kbd> completes <kbd>Alt ↑</kbd> history
            </span>
            {value.kind === "rows" && value.rows.length > 0 && <Downloads {...value} />}
          </div>
          {value.kind === "problem" && (
            <p class="excerpt users" data-state="failed" role="alert">
              {escapeInvisible(value.problem)}
            </p>
          )}
          {value.kind === "rows" && <ResultTable rows={value.rows} />}
          {value.kind === "none" && <Examples />}
        </div>
        <SqlSidePanel schema={schema} onPick={(name) => insertText(field.current, name)} />
      </div>
    </>
  );
}

function describe(answer: Answer): Sentence & { readonly lead: string } {
  const lead = "Runs, journals, state and queues are tables. Statements only read.";
  const plain = { rest: "", tone: "plain", lead } as const;
  if (answer.kind === "none") return { ...plain, strong: "Ask anything in SQL." };
  if (answer.kind === "asking") return { ...plain, strong: "Running…" };
  if (answer.kind === "problem")
    return { ...plain, strong: "The statement failed.", tone: "failed" };
  const { rows, isWhole, tookMs } = answer;
  return {
    ...plain,
    strong: `${isWhole ? "" : "The first "}${counted(rows.length, "row")}`,
    rest: ` in ${formatDuration(tookMs)}.`,
    lead: isWhole ? lead : "There are more than a page can hold: add a condition, or a LIMIT.",
  };
}

function Examples() {
  return (
    <ul class="starters">
      {EXAMPLES.map(([title, q]) => (
        <li key={title}>
          <a class="sheet detail ink" href={linkTo(["sql"], { q })}>
            <b>{title}</b>
            <code class="soft">{q}</code>
          </a>
        </li>
      ))}
    </ul>
  );
}

function Downloads({ rows }: SqlResult) {
  return (
    <>
      <button type="button" onClick={() => saveFile("rows.csv", toCsv(rows))}>
        CSV
      </button>
      <button type="button" onClick={() => saveFile("rows.json", JSON.stringify(rows, null, 2))}>
        JSON
      </button>
    </>
  );
}
