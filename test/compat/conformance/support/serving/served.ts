/** Handlers of this process, as the server under test finds them. */

import type { JsonObject } from "../http.ts";

/** What handlers show that dial in; servers are started with it. */
export const DIAL_IN_SECRET = "conformance";

/** The addresses of a server that handlers may have to know. */
export interface ServerOrigins {
  readonly ingress: string;
  readonly admin: string;
}

/** Something that is served. */
export interface Served {
  /** Address to register; a path may be added. */
  readonly uri: string;
  /** What its registration has to say besides. */
  readonly registration: JsonObject;
  /** What a server has to be started with. */
  readonly settings?: Readonly<Record<string, string>>;
  /** Makes a server reach it that has just started; needed by handlers that dial in. */
  follow(server: ServerOrigins): Promise<void>;
  close(): void;
}

/** One that every server reaches by itself. */
export function servedAt(uri: string, close: () => void, registration: JsonObject = {}): Served {
  return { uri, registration, follow: () => Promise.resolve(), close };
}
