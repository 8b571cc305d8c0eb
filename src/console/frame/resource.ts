/**
 * Loads a page's data from the server and keeps it fresh. An older response never replaces a newer
 * one.
 */
import { type Signal, signal, useSignal } from "@preact/signals";
import { useEffect, useMemo } from "preact/hooks";
import { errorMessage } from "#base/error-message";
import { isBadRequest } from "../api/client.ts";
import { type Freshness, freshnessOf, useDataAge } from "./age.tsx";
import { unreachableSince } from "./connection.ts";
import { livePollPauseMs } from "./other-tabs.ts";

export interface Resource<T> {
  /** The latest response. It is kept while the next request is in flight. */
  readonly value: T | undefined;
  /** The error message of the latest request, if it failed. */
  readonly problem: string | undefined;
}

export interface ResourceHandle<T> {
  readonly state: Signal<Resource<T>>;
  readonly refresh: () => void;
}

const FIRST_RETRY_MS = 1_000;
const RETRY_MS_MAX = 30_000;
/**
 * A response from a lagging index is requested again after this delay, even if the resource is not
 * polled.
 */
const BEHIND_MS = 2_000;

/**
 * Loads data whenever the request key `what` changes, and polls while the tab is visible. Failed
 * requests are retried with exponential backoff, unless a retry cannot help.
 *
 * @param load receives its previous result, or undefined after a refresh
 * @param everyMs returns the delay before the next request, or undefined if the response will not
 *   change
 */
export function useResource<T>(
  what: string,
  load: (signal: AbortSignal, known: T | undefined) => Promise<T>,
  everyMs: (value: T) => number | undefined = () => undefined,
): ResourceHandle<T> {
  // Create a new state signal for each request key, so that the page never renders the response to
  // a different request.
  const state = useMemo(
    () => signal<Resource<T>>({ value: undefined, problem: undefined }),
    [what],
  );
  const freshness = useSignal<Freshness | undefined>(undefined);
  useDataAge(freshness);
  const refreshCount = useSignal(0);
  const generation = refreshCount.value;
  useEffect(() => {
    let controller = new AbortController();
    let timer: ReturnType<typeof setTimeout> | undefined;
    let failures = 0;
    let known: T | undefined;
    let isResting = false;
    const markStale = (): void => {
      const last = freshness.peek();
      freshness.value = last && { ...last, is: "stale" };
    };
    const poll = async (): Promise<void> => {
      controller = new AbortController();
      const { signal } = controller;
      isResting = false;
      let pauseMs: number | undefined;
      try {
        const value = await load(signal, known);
        if (signal.aborted) return;
        failures = 0;
        known = value;
        const { value: shown, problem } = state.peek();
        if (value !== shown || problem !== undefined) state.value = { value, problem: undefined };
        pauseMs = everyMs(value);
        freshness.value = freshnessOf(value, (pauseMs ?? Infinity) <= livePollPauseMs());
        if (freshness.peek()?.is === "stale") pauseMs ??= BEHIND_MS;
      } catch (error) {
        if (signal.aborted) return;
        const problem = errorMessage(error);
        state.value = { value: state.peek().value, problem };
        markStale();
        if (isBadRequest(error)) return;
        pauseMs = Math.min(RETRY_MS_MAX, FIRST_RETRY_MS * 2 ** failures++);
      }
      if (pauseMs === undefined) return;
      isResting = document.hidden;
      if (!isResting) timer = setTimeout(poll, pauseMs);
    };
    const onVisibility = (): void => {
      if (!document.hidden && isResting) {
        // The tab is visible again. Forget the previous result, so that the node responds
        // immediately instead of waiting for a change.
        known = undefined;
        markStale();
        void poll();
      }
      if (!document.hidden || known === undefined || everyMs(known) === undefined) return;
      controller.abort();
      clearTimeout(timer);
      isResting = true;
    };
    document.addEventListener("visibilitychange", onVisibility);
    void poll();
    const unsubscribe = unreachableSince.subscribe((since) => {
      if (since !== undefined || failures === 0 || document.hidden) return;
      // The node is reachable again: clear the error and retry without waiting for the backoff.
      state.value = { value: state.peek().value, problem: undefined };
      controller.abort();
      clearTimeout(timer);
      known = undefined;
      void poll();
    });
    return () => {
      unsubscribe();
      controller.abort();
      clearTimeout(timer);
      document.removeEventListener("visibilitychange", onVisibility);
    };
  }, [what, generation]);
  return { state, refresh: () => refreshCount.value++ };
}
