/** The handlers beside this process: whether they answer, and what they serve. */

import { DISCOVERY_ACCEPT, DISCOVERY_PATH, parseManifest } from "#core/service-protocol/index";
import type { Transport } from "#runtime/invoker/index";
import { createTransport, deploymentPath, fetchOnce } from "#runtime/invoker/index";
import type { LinkOptions } from "./link-options.ts";
import { noticeEnd } from "./listener-end.ts";

/** A handler as `Service.handler`, with everything that is registered of it. */
export type ServedHandlers = ReadonlyMap<string, string>;

/** Pauses between two looks, while they answer and while they do not. */
const LOOK_MS = 3_000;
const LOOK_AWAY_MS = 300;
const ANSWER_MS_MAX = 10_000;
const MANIFEST_BYTES_MAX = 16 * 1024 * 1024;

/** What a look can end with. */
interface Problem {
  readonly message: string;
  readonly code?: string;
  readonly retrySafe?: boolean;
}

export interface HandlersOptions extends Pick<LinkOptions, "endpoint" | "onChange"> {
  /** For handlers that do not speak HTTP/2. */
  readonly usesHttp1: boolean;
}

/** Looks again and again: handlers start later than this process, restart and change. */
export class LocalHandlers {
  readonly transport: Transport;
  readonly #options: HandlersOptions;
  readonly #listeners = new Set<() => void>();
  #areThere = false;
  #served: ServedHandlers | undefined;
  #sdk: string | undefined;
  #timer: NodeJS.Timeout | undefined;
  #isLooking = false;
  #isClosed = false;
  #forgetEnd: (() => void) | undefined;

  constructor(options: HandlersOptions) {
    const { endpoint, usesHttp1 } = options;
    this.#options = options;
    this.transport = createTransport({ uri: endpoint, protocol: usesHttp1 ? "http1" : "h2" });
    void this.#look();
  }

  get areThere(): boolean {
    return this.#areThere;
  }

  /** What they serve; undefined if they do not tell, as when they want signed requests. */
  get served(): ServedHandlers | undefined {
    return this.#served;
  }

  /** Name and version of the SDK that answered last, such as `restate-sdk-python/1.3.0`. */
  get sdk(): string | undefined {
    return this.#sdk;
  }

  /** Calls back when they come, go or change. */
  onChange(listener: () => void): void {
    this.#listeners.add(listener);
  }

  /** Must be called when a request could not be handed to them. */
  noteAway(problem: string): void {
    this.#set(false, this.#served, problem);
    void this.#look();
  }

  close(): void {
    this.#isClosed = true;
    clearTimeout(this.#timer);
    this.#forgetEnd?.();
    void this.transport.close();
  }

  async #look(): Promise<void> {
    if (this.#isLooking || this.#isClosed) return;
    this.#isLooking = true;
    clearTimeout(this.#timer);
    try {
      const { status, headers, body } = await fetchOnce(this.transport, {
        method: "GET",
        path: deploymentPath(this.#options.endpoint, DISCOVERY_PATH),
        headers: [["accept", DISCOVERY_ACCEPT]],
        timeoutMs: ANSWER_MS_MAX,
        bodyBytesMax: MANIFEST_BYTES_MAX,
      });
      this.#sdk = headers.get("x-restate-server");
      const parsed = status === 200 ? parseManifest(headers.get("content-type"), body) : undefined;
      this.#set(true, parsed?.ok === true ? listHandlers(parsed.manifest) : undefined);
    } catch (error) {
      const { code, message, retrySafe } = error as Problem;
      // A server that is merely slow is there; one with another protocol has taken its place.
      const isOther = code === "CONNECT_FAILED" || code === "PROTOCOL_ERROR";
      const isAway = retrySafe === true || isOther || !this.#areThere;
      if (isAway) this.#set(false, this.#served, message);
    }
    this.#isLooking = false;
    if (this.#isClosed) return;
    const pauseMs = this.#areThere ? LOOK_MS : LOOK_AWAY_MS;
    this.#timer = setTimeout(() => void this.#look(), pauseMs);
  }

  /** Handlers that restart are back at once, and may be others. */
  #awaitEnd(): void {
    this.#forgetEnd ??= noticeEnd(this.#options.endpoint, () => {
      this.#forgetEnd = undefined;
      void this.#look();
    });
  }

  #set(areThere: boolean, served: ServedHandlers | undefined, problem?: string): void {
    if (this.#isClosed) return;
    this.#options.onChange(this.#options.endpoint, problem);
    if (areThere) this.#awaitEnd();
    if (areThere === this.#areThere && areSame(served, this.#served)) return;
    this.#areThere = areThere;
    this.#served = served;
    for (const listener of this.#listeners) listener();
  }
}

type Manifest = Extract<ReturnType<typeof parseManifest>, { readonly ok: true }>["manifest"];

/** Some SDKs tell them in another order each time. */
function listHandlers({ services, ...endpoint }: Manifest): ServedHandlers {
  return new Map(
    services
      .flatMap(({ handlers, ...service }) =>
        handlers.map((handler) => {
          const text = JSON.stringify({ endpoint, service, handler });
          return [`${service.name}.${handler.name}`, text] as const;
        }),
      )
      .sort(([left], [right]) => (left < right ? -1 : 1)),
  );
}

function areSame(left: ServedHandlers | undefined, right: ServedHandlers | undefined): boolean {
  return JSON.stringify([...(left ?? [])]) === JSON.stringify([...(right ?? [])]);
}
