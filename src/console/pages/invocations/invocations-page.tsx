import { useSignal } from "@preact/signals";
import { useEffect, useLayoutEffect, useMemo } from "preact/hooks";
import type { InvocationList } from "#core/api-types/lists";
import { useShortcuts } from "../../frame/keys.ts";
import { currentView, linkTo, updateUrlQuery } from "../../frame/router.ts";
import { toggle } from "../../frame/toggle.ts";
import { counted, formatCount } from "../../model/format.ts";
import {
  normalizeFilter,
  parseFilterWords,
  type RunFilterWord,
  restoreRelativeTimes,
  searchPatternsOf,
} from "../../model/list-words.ts";
import { SaveView } from "../../parts/save-view.tsx";
import { isNarrow } from "../../parts/screen.ts";
import { LoadStatus } from "../../parts/sentence.tsx";
import { Sparkline } from "../../parts/sparkline.tsx";
import { IndexingNotice } from "../now/indexing.tsx";
import { RunPage } from "../run/run-page.tsx";
import { BulkOperationForm } from "./change-many.tsx";
import { FilterField } from "./filter-field.tsx";
import { InvocationTable } from "./invocation-table.tsx";
import { ListTitle, SortSelect, StateFilterBar } from "./list-head.tsx";
import { BulkOperationProgress } from "./operation-line.tsx";
import { RunPreview } from "./run-preview.tsx";
import { useRunList } from "./use-list.ts";

/** The sparkline is shown only with more data points than this. */
const BARS_MIN = 12;

/** The runs page: lists the runs that match the filter, or shows a single run. */
export function InvocationsPage() {
  const [, id] = currentView.value.path;
  return id === undefined ? <InvocationListPage /> : <RunPage id={id} />;
}

/**
 * Returns the filter from the URL, and rewrites the URL with absolute times, so that it means the
 * same tomorrow.
 */
function useFilter(): string {
  const given = currentView.value.query.get("show") ?? "";
  const filter = useMemo(() => normalizeFilter(given, Date.now()), [given]);
  useEffect(() => {
    if (filter !== given) updateUrlQuery({ show: filter });
  }, [given]);
  return filter;
}

function InvocationListPage() {
  const { query } = currentView.value;
  const [filter, sort, at] = [useFilter(), query.get("sort") ?? undefined, query.get("at")];
  const words = useMemo(() => parseFilterWords(filter), [filter]);
  const searched = searchPatternsOf(words);
  const picked = useSignal<ReadonlySet<string>>(new Set());
  const [isChanging, isRead] = [useSignal(false), useSignal(false)];
  const list = useRunList({ words: filter, sort, isRead });
  const { answer, rows, waiting, problem } = list;
  useEffect(() => {
    picked.value = new Set();
    isChanging.value = false;
  }, [filter]);
  // Most searches are for one run, so select the first result. Wait for the index, because the
  // first result may change until it is complete.
  const first = answer?.indexing === null ? rows[0] : undefined;
  useLayoutEffect(() => {
    if (searched.length > 0 && at === null && !isNarrow.value && first)
      updateUrlQuery({ at: first.id });
  }, [filter, first === undefined]);
  const ids = [...picked.value];
  const leave = (): void => {
    if (!isChanging.value && ids.length === 0) updateUrlQuery({ at: undefined });
    isChanging.value = false;
    picked.value = new Set();
  };
  useShortcuts([
    { key: ".", does: "change these runs", run: () => toggle(isChanging) },
    { key: "Escape", does: "close what is open", run: leave },
  ]);
  const operation = query.get("operation");
  const counts = (answer?.indexing === null && answer.over_time?.counts) || [];
  return (
    <>
      <div class="list-head">
        <ListTitle words={words} answer={answer} />
        <span class="buttons list-actions">
          {waiting > 0 && (
            <button type="button" class="main" onClick={list.catchUp}>
              Show {formatCount(waiting)} new
            </button>
          )}
          {rows.length > 0 && (
            <button
              type="button"
              title="Resume, cancel, restart: ."
              aria-expanded={isChanging.value}
              onClick={() => toggle(isChanging)}
            >
              {ids.length > 0
                ? `Change the ${counted(ids.length, "chosen run")}…`
                : "Change these…"}
            </button>
          )}
          {filter !== "" && <SaveView changes={{ show: restoreRelativeTimes(filter) }} />}
        </span>
      </div>
      <FilterField words={words}>
        {counts.length > BARS_MIN && <Sparkline counts={counts} label="When Stet accepted them" />}
        <SortSelect sort={sort} />
      </FilterField>
      {problem === undefined && <StateFilterBar words={words} answer={answer} />}
      <IndexingNotice indexing={answer?.indexing ?? null} />
      <LoadStatus problem={problem} {...(answer === undefined ? { waitsFor: "runs" } : {})} />
      {answer?.search_notice !== undefined &&
        words.some(({ term }) => term?.field === "contains") && (
          <p class="notice">{answer.search_notice}</p>
        )}
      {operation !== null && <BulkOperationProgress key={operation} id={operation} />}
      {isChanging.value && (
        <BulkOperationForm
          key={`${filter} ${ids.length}`}
          selection={ids.length > 0 ? { ids } : { show: filter || "unfinished" }}
          onClose={() => toggle(isChanging)}
        />
      )}
      {answer !== undefined && (
        <div class="split fills">
          {rows.length > 0 ? (
            <InvocationTable
              rows={rows}
              hasMore={list.hasMore}
              readOn={list.readOn}
              picked={picked}
              isRead={isRead}
              searched={searched}
            />
          ) : (
            answer.indexing === null && <Nothing words={words} answer={answer} />
          )}
          {at !== null && (
            <RunPreview
              id={at}
              row={rows.find(({ id }) => id === at)}
              searched={searched}
              seesPayloads={
                rows.length === 0
                  ? answer.searches_payloads === true
                  : rows.some(({ about }) => about)
              }
            />
          )}
        </div>
      )}
    </>
  );
}

function Nothing({
  words,
  answer,
}: {
  readonly words: readonly RunFilterWord[];
  readonly answer: InvocationList;
}) {
  if (answer.total === 0) {
    return (
      <p class="sheet empty">
        Nothing has run here yet. <a href={linkTo([])}>Make a first call</a>
      </p>
    );
  }
  return (
    <div class="sheet empty">
      <p>
        No run matches. <a href={linkTo(["invocations"])}>Show all</a>
      </p>
      {searchPatternsOf(words).length > 0 && (
        <p class="small">
          Stet searches the first 4 KiB of each input and result, for as long as their service keeps
          them.
        </p>
      )}
    </div>
  );
}
