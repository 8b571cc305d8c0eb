import { useSignal } from "@preact/signals";
import { useEffect } from "preact/hooks";
import type { AuditRow } from "#core/api-types/audit";
import { listAudit } from "../../api/audit.ts";
import { useResource } from "../../frame/resource.ts";
import { currentView, updateUrlQuery } from "../../frame/router.ts";
import { oneLine, shortenIds } from "../../model/format.ts";
import type { Sentence } from "../../model/sentence.ts";
import { PageHead } from "../../parts/page-head.tsx";
import { VirtualRows } from "../../parts/rows.tsx";
import { SaveView } from "../../parts/save-view.tsx";
import { isNarrow } from "../../parts/screen.ts";
import { LoadStatus } from "../../parts/sentence.tsx";
import { AuditFilter } from "./audit-filter.tsx";
import { AuditLine, auditCallerLabel, auditOperationLabel } from "./audit-line.tsx";
import { EntryPanel } from "./entry-panel.tsx";

const EVERY_MS = 5_000;

/** The audit log page: lists changes and refused requests, with their callers. */
export function AuditPage() {
  const { query } = currentView.value;
  const [text, result, period, at] = ["text", "result", "since", "at"].map(
    (name) => query.get(name) ?? "",
  ) as [string, string, string, string];
  // Show only changes by default. Open consoles read payloads all the time, and those entries would
  // push the changes off the page.
  const access = query.get("access") ?? (text === "" && result === "" ? "change" : "all");
  const wanted = { text, result, access, since: period };
  const name = JSON.stringify(wanted);
  const { state } = useResource(
    name,
    (signal) => listAudit(wanted, { signal }),
    () => EVERY_MS,
  );
  const older = useSignal<readonly AuditRow[]>([]);
  const next = useSignal<number | null | undefined>(undefined);
  useEffect(() => {
    older.value = [];
    next.value = undefined;
  }, [name]);
  const { value, problem } = state.value;
  const newest = value?.entries ?? [];
  const last = newest.at(-1)?.number ?? 0;
  const rows = [...newest, ...older.value.filter(({ number }) => number < last)];
  const before = next.value === undefined ? value?.next_before : next.value;
  const chosen = rows.findIndex(({ number }) => String(number) === at);
  const isFiltered = text !== "" || result !== "" || period !== "" || access !== "change";
  return (
    <>
      {value === undefined || isFiltered ? (
        <PageHead strong="Who has changed what" rest="" tone="plain">
          <SaveView />
        </PageHead>
      ) : (
        <PageHead {...describe(newest, typeof before === "number")} />
      )}
      <AuditFilter text={text} result={result} access={access} period={period} />
      <LoadStatus problem={problem} {...(value === undefined ? { waitsFor: "entries" } : {})} />
      {value !== undefined && rows.length === 0 && isFiltered && (
        <p class="sheet empty">
          {typeof before === "number" ? "None of the latest entries matches." : "No entry matches."}
        </p>
      )}
      {rows.length > 0 && (
        <div class="split fills">
          <VirtualRows
            label="Entries"
            class="schedules audit"
            rows={rows}
            height={isNarrow.value ? 48 : 40}
            chosen={chosen}
            choose={({ number }) => updateUrlQuery({ at: String(number) })}
            row={(row) => <AuditLine {...row} />}
          />
          {chosen >= 0 && <EntryPanel {...(rows[chosen] as AuditRow)} />}
        </div>
      )}
      {typeof before === "number" && (
        <p>
          <button
            type="button"
            onClick={async () => {
              const page = await listAudit(wanted, { before });
              older.value = [...older.value, ...page.entries];
              next.value = page.next_before;
            }}
          >
            Older entries
          </button>
        </p>
      )}
    </>
  );
}

function describe(
  rows: readonly AuditRow[],
  hasOlder: boolean,
): Sentence & { readonly lead?: string } {
  const refused = rows.find(({ result }) => result === "refused");
  const change = rows.find(
    ({ access, result, dry_run }) => access === "change" && result === "done" && !dry_run,
  );
  const said = change ?? refused;
  if (said === undefined) {
    const lead = "Stet records changes when the cluster has tokens, or with audit.enable.";
    return {
      strong: `No ${hasOlder ? "recent " : ""}change is on record`,
      rest: ".",
      tone: "plain",
      lead,
    };
  }
  const what = said === refused ? "refusal" : "change";
  const target = said.target === undefined ? "" : ` ${oneLine(shortenIds(said.target), 80)}`;
  const strong = `Last ${what}: ${auditOperationLabel(said)}`;
  return { strong, rest: `${target}, by ${oneLine(auditCallerLabel(said), 60)}.`, tone: "plain" };
}
