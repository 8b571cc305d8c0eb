/**
 * Lets handlers that no node can reach serve a cluster: opens streams towards the nodes, and passes
 * each request that comes back to the handlers beside this process.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { ClusterLinks } from "./cluster-links.ts";
import type { LinkOptions } from "./link-options.ts";
import type { LocalHandlers } from "./local-handlers.ts";
import { findWays } from "./node-way.ts";

export interface DialInOptions extends LinkOptions {
  readonly handlers: LocalHandlers;
  /** Ingress of some nodes, as URLs; a name may stand for many. */
  readonly nodes: readonly string[];
}

/** Handlers that take requests. */
export interface DialIn {
  /** Resolves when every node was reached, or one of them and the others take their time. */
  readonly connected: Promise<void>;
  close(): void;
}

/** How long nodes that may be down are waited for. */
const OTHERS_MS = 3_000;
const POLL_MS = 50;
/** How often names are looked up again: nodes come and go. */
const LOOK_UP_MS = 5_000;

/** Starts to serve; goes on until it is closed. */
export function dialIn(options: DialInOptions): DialIn {
  const { handlers } = options;
  const links = new ClusterLinks(options, handlers);
  const closing = new AbortController();
  const { signal } = closing;
  const pause = (timeMs: number): Promise<void> =>
    sleep(timeMs, undefined, { signal }).catch(() => undefined);
  const lookUp = async (): Promise<void> => {
    while (!signal.aborted) {
      const found = await Promise.all(
        options.nodes.map((url) => findWays(url, options.proxies, options.onChange)),
      );
      if (!signal.aborted) links.setGiven(found.flat());
      await pause(LOOK_UP_MS);
    }
  };
  const connect = async (): Promise<void> => {
    while (!links.isConnected && !signal.aborted) await pause(POLL_MS);
    const giveUpAtMs = performance.now() + OTHERS_MS;
    while (!links.isSettled && !signal.aborted && performance.now() < giveUpAtMs) {
      await pause(POLL_MS);
    }
  };
  void lookUp();
  return {
    connected: connect(),
    close() {
      closing.abort();
      links.close();
    },
  };
}
