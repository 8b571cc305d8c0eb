/** Subscribes to the server's live updates. */
import { checkConnection } from "../frame/connection.ts";
import { adminApiUrl } from "./client.ts";

type Listeners = Readonly<Record<string, (data: never) => void>>;

/**
 * Listens to the events of `/stet/changes`, but only while the page is visible, because browsers
 * allow six connections per host. Returns a function that stops listening. If the stream is
 * refused, `onRefused` is called once.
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
    source = new EventSource(adminApiUrl(["stet", "changes"], query));
    for (const [name, hear] of Object.entries(listeners)) {
      source.addEventListener(name, (event) => {
        hear(JSON.parse((event as MessageEvent<string>).data) as never);
      });
    }
    source.addEventListener("end", close);
    source.addEventListener("error", () => {
      checkConnection();
      // Unless the stream is closed, the browser reconnects by itself.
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
