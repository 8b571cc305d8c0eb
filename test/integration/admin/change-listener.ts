import type { LiveUpdateEvents } from "#core/api-types/views";

/** Listens to changes, as browsers do. */
export async function listenToChanges(admin: string, query: string, lastEventId?: string) {
  const left = new AbortController();
  const response = await fetch(`${admin}/stet/changes${query}`, {
    signal: left.signal,
    headers: lastEventId === undefined ? {} : { "last-event-id": lastEventId },
  });
  const reader = response.body?.pipeThrough(new TextDecoderStream()).getReader();
  let received = "";
  return {
    status: response.status,
    close: () => left.abort(),
    /** Reads up to the next event of that name. */
    async next(
      name: keyof LiveUpdateEvents,
    ): Promise<{ readonly id: string; readonly data: unknown }> {
      for (;;) {
        const end = received.indexOf("\n\n");
        if (end < 0) {
          const { value, done } = (await reader?.read()) ?? { done: true };
          if (done) throw new Error(`The stream ended before '${name}'`);
          received += value;
          continue;
        }
        const lines = received.slice(0, end).split("\n");
        received = received.slice(end + 2);
        const field = (each: string) =>
          lines.find((line) => line.startsWith(`${each}: `))?.slice(each.length + 2) ?? "";
        if (field("event") === name) return { id: field("id"), data: JSON.parse(field("data")) };
      }
    },
  };
}
