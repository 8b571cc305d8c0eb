import { useEffect, useRef } from "preact/hooks";
import type { InvocationView } from "#core/api-types/views";
import { type Resource, useResource } from "../../frame/resource.ts";

const EVERY_MS = 3_000;

/** Loads data derived from a run, and reloads it only when the run has made progress. */
export function useRunResource<T>(
  run: InvocationView,
  load: (id: string, signal: AbortSignal) => Promise<T>,
): Resource<T> {
  const progress = useRef("");
  progress.current = `${run.modified_at} ${run.tries}`;
  const loadedAt = useRef("");
  const { state, refresh } = useResource<T>(
    run.id,
    async (signal, known) => {
      const now = progress.current;
      // Reuse the loaded data if the run has made no progress. A queued run is always reloaded,
      // since the runs ahead of it change the state that it will see.
      if (known !== undefined && loadedAt.current === now && run.state !== "queued") return known;
      const value = await load(run.id, signal);
      loadedAt.current = now;
      return value;
    },
    () => (run.ended_at === null ? EVERY_MS : undefined),
  );
  const phase = useRef(phaseOf(run));
  useEffect(() => {
    if (phase.current !== phaseOf(run)) refresh();
    phase.current = phaseOf(run);
  });
  return state.value;
}

function phaseOf({ started_at, ended_at }: InvocationView): string {
  return `${started_at} ${ended_at}`;
}
