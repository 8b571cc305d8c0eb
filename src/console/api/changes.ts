/** What changes, as it changes. */
import { doubtConnection } from "../frame/connection.ts";
import { addressOf } from "./client.ts";

type Listeners = Readonly<Record<string, (data: never) => void>>;

/**
 * Follows events of `/stet/changes` while the page can be seen: browsers allow six connections to a
 * host. Returns what ends it. If the stream is refused, `onRefused` is called once.
 */
export function followChanges(
  query: Readonly<Record<string, string | undefined>>,
  listeners: Listeners,
  onRefused: () => void,
): () => void {
  let source: EventSource | undefined;
  const close = (): void => {
    source?.close();
    source = undefined;
  };
  const open = (): void => {
    source = new EventSource(addressOf(["stet", "changes"], query));
    for (const [name, hear] of Object.entries(listeners)) {
      source.addEventListener(name, (event) => {
        hear(JSON.parse((event as MessageEvent<string>).data) as never);
      });
    }
    source.addEventListener("end", close);
    source.addEventListener("error", () => {
      doubtConnection();
      // Otherwise the browser connects again by itself.
      if (source?.readyState !== EventSource.CLOSED) return;
      close();
      onRefused();
    });
  };
  const onVisibility = (): void => {
    if (document.hidden) close();
    else if (source === undefined) open();
  };
  document.addEventListener("visibilitychange", onVisibility);
  if (!document.hidden) open();
  return () => {
    document.removeEventListener("visibilitychange", onVisibility);
    close();
  };
}
