import { type Signal, useSignal } from "@preact/signals";
import { useEffect, useRef } from "preact/hooks";
import type { InvocationList, ListedInvocation } from "#core/api-types/lists";
import { listInvocations } from "../../api/invocations.ts";
import { livePollPauseMs } from "../../frame/other-tabs.ts";
import { useResource } from "../../frame/resource.ts";

interface ListOptions {
  readonly words: string;
  readonly sort: string | undefined;
  /** True while the user is reading the list. New rows are then held back. */
  readonly isRead: Signal<boolean>;
}

/** Loads a live list of runs, and holds back new rows while the user is reading it. */
export function useRunList({ words, sort, isRead }: ListOptions) {
  const { state } = useResource(
    `${words}\n${sort}`,
    (signal, known: InvocationList | undefined) =>
      listInvocations({ show: words, sort, about: true }, signal, known),
    livePollPauseMs,
  );
  const older = useSignal<readonly ListedInvocation[]>([]);
  const nextPage = useSignal<string | null | undefined>(undefined);
  const seen = useRef<ReadonlySet<string>>(new Set());
  const held = useSignal(0);
  const { value: answer, problem } = state.value;
  // Pages that were read while the index was being built have gaps, so they go when it is complete.
  const isPartial = Boolean(answer?.indexing);
  useEffect(() => {
    older.value = [];
    nextPage.value = undefined;
    seen.current = new Set();
  }, [words, sort, isPartial]);
  const newest = answer?.invocations ?? [];
  const known = new Set(newest.map(({ id }) => id));
  const all = [...newest, ...older.value.filter(({ id }) => !known.has(id))];
  void held.value;
  const stays = isRead.value && seen.current.size > 0;
  const rows = stays ? all.filter(({ id }) => seen.current.has(id)) : all;
  if (!stays) seen.current = new Set(all.map(({ id }) => id));
  const after = nextPage.value === undefined ? answer?.next_page : nextPage.value;
  return {
    answer,
    rows,
    // The number of new rows that are held back.
    waiting: all.length - rows.length,
    problem,
    hasMore: typeof after === "string",
    readOn: async (): Promise<void> => {
      if (typeof after !== "string") return;
      const page = await listInvocations({ show: words, sort, after, about: true });
      seen.current = new Set([...seen.current, ...page.invocations.map(({ id }) => id)]);
      older.value = [...older.value, ...page.invocations];
      nextPage.value = page.next_page;
    },
    /** Shows the rows that were held back. */
    catchUp: (): void => {
      seen.current = new Set(all.map(({ id }) => id));
      held.value += 1;
    },
  };
}
