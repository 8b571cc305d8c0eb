/** Logs what becomes of each heartbeat, which tells why a step has timed out. */
import { subscribe } from "node:diagnostics_channel";

interface Event {
  readonly request: { origin: string; path: string; headers: readonly string[] };
  readonly response?: { statusCode: number; headers: readonly Buffer[] };
  readonly error?: Error;
}

function headerOf(headers: readonly (string | Buffer)[], name: string): string {
  const index = headers.findIndex((field) => String(field) === name);
  return index < 0 ? "-" : String(headers[index + 1]);
}

/** Listens to Node's `fetch`, and leaves its requests as they are. */
export function logHeartbeats(): void {
  for (const stage of ["create", "headers", "error"]) {
    subscribe(`undici:request:${stage}`, (event) => {
      const { request, response, error } = event as Event;
      if (request.path !== "/stet.heartbeat") return;
      const id = headerOf(request.headers, "x-restate-invocation-id");
      const answer =
        response && `${response.statusCode} ${headerOf(response.headers, "stet-attempt-state")}`;
      const outcome = answer ?? error?.message ?? "sent";
      console.warn(new Date().toISOString(), "heartbeat", id, request.origin, outcome);
    });
  }
}
