/** Keeps registered what listens at one address, whatever protocol it speaks. */
import { createHash } from "node:crypto";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { LocalHandlers } from "#libraries/endpoint/local-handlers";
import {
  findRegistered,
  listServices,
  register,
  type Service,
  tellOfMetadata,
} from "#libraries/endpoint/registration";
import { checkWaitingCalls } from "./check-waiting.ts";

export interface RegisteredServiceOptions {
  /** Such as http://localhost:9080. */
  readonly uri: string;
  /** URL of the admin API. */
  readonly admin: string;
  readonly signal: AbortSignal;
  readonly print: (line: string) => void;
  readonly warn: (line: string) => void;
  /** Remembers what was registered, so that the next start makes no new revision of the same. */
  readonly noteFile: string;
  /** It answers, for the first time or again. */
  readonly onThere: () => void;
  /** Called once, with what was registered first. */
  readonly onFirst: (services: readonly Service[]) => void;
}

/** Handlers that are spoken to in one protocol. */
interface Candidate {
  readonly usesHttp1: boolean;
  readonly handlers: LocalHandlers;
}

/** Handlers that speak both protocols are called over HTTP/2, which may answer a moment later. */
const HTTP2_FIRST_MS = 500;
const LOOK_MS = 20;
const AGAIN_MS = 1_000;

/** Looks for handlers, and registers them again whenever they are others. */
export class RegisteredService {
  readonly #options: RegisteredServiceOptions;
  /** One for each protocol, until it is known which one they speak. */
  #candidates: readonly Candidate[];
  #registered: string | undefined;
  #isBusy = false;
  /** Whether something has changed while it was busy. */
  #isBehind = false;
  #wasThere = false;
  /** Whether people wait to hear that it is there again. */
  #isMissed = false;
  /** It went away during a registration or a check, and may be back with other code. */
  #hasLeft = false;

  constructor(options: RegisteredServiceOptions) {
    this.#options = options;
    this.#candidates = this.#lookForBoth();
    options.signal.addEventListener("abort", () => this.close(), { once: true });
  }

  /** True once its handlers are known to the node. */
  get isRegistered(): boolean {
    return this.#registered !== undefined;
  }

  /** True if a server answers, with handlers or not. */
  get isThere(): boolean {
    return this.#candidates.some(({ handlers }) => handlers.areThere);
  }

  /** Its process was ended: the next may listen before a look has found it gone. */
  noteEnd(): void {
    for (const { handlers } of this.#candidates) handlers.noteAway("It is started again");
  }

  close(): void {
    for (const { handlers } of this.#candidates) handlers.close();
  }

  #lookForBoth(): readonly Candidate[] {
    return [false, true].map((usesHttp1) => {
      const endpoint = this.#options.uri;
      const handlers = new LocalHandlers({ endpoint, usesHttp1, onChange: () => undefined });
      handlers.onChange(() => void this.#follow());
      return { usesHttp1, handlers };
    });
  }

  async #follow(): Promise<void> {
    const { signal, uri, print, warn, onThere } = this.#options;
    if (signal.aborted) return;
    this.#isBehind = this.#isBusy;
    if (this.#isBusy) {
      this.#hasLeft ||= !this.isThere;
      return;
    }
    this.#isBusy = true;
    try {
      if (this.#hasLeft && this.isThere) {
        this.#isMissed = this.#registered !== undefined;
        this.#wasThere = false;
      }
      this.#hasLeft = false;
      if (!this.isThere && this.#wasThere) {
        this.#isMissed = this.#registered !== undefined;
        warn(`The service at ${uri} is away: calls wait for it`);
        // It may come back with another server, which speaks the other protocol.
        this.close();
        this.#candidates = this.#lookForBoth();
      }
      if (this.isThere && !this.#wasThere) onThere();
      this.#wasThere = this.isThere;
      const { usesHttp1, handlers } = (await this.#choose()) ?? {};
      if (handlers?.areThere !== true || handlers.served === undefined) return;
      const served = JSON.stringify([usesHttp1, ...handlers.served]);
      if (served !== this.#registered || this.#isMissed) {
        const lines = await checkWaitingCalls({ ...this.#options, usesHttp1: usesHttp1 === true });
        for (const line of lines) warn(line);
      }
      if (served !== this.#registered) {
        await this.#register(served, { usesHttp1: usesHttp1 === true, sdk: handlers.sdk });
      } else if (this.#isMissed) {
        print(`The service at ${uri} is back, with the same handlers`);
        await this.#retryCalls();
      }
      this.#isMissed = false;
    } finally {
      this.#isBusy = false;
      if (this.#isBehind) void this.#follow();
    }
  }

  /** Finds out which protocol the handlers speak; undefined while there are none. */
  async #choose(): Promise<Candidate | undefined> {
    if (this.#candidates.length === 1) return this.#candidates[0];
    const isServing = ({ handlers }: Candidate): boolean => handlers.served !== undefined;
    const giveUpAtMs = performance.now() + HTTP2_FIRST_MS;
    const [http2] = this.#candidates as [Candidate];
    while (this.isThere && !isServing(http2) && performance.now() < giveUpAtMs) {
      await sleep(LOOK_MS);
    }
    const chosen = this.#candidates.find(isServing);
    if (chosen === undefined) return undefined;
    for (const each of this.#candidates) if (each !== chosen) each.handlers.close();
    this.#candidates = [chosen];
    return chosen;
  }

  /** What an earlier start has registered, if it is still the same and still there. */
  async #findKnown(digest: string): Promise<readonly Service[]> {
    try {
      if (readFileSync(this.#options.noteFile, "utf8") !== digest) return [];
      return await findRegistered(this.#options);
    } catch {
      return [];
    }
  }

  /** What has failed so far may succeed now: the next try should come at once. */
  async #retryCalls(): Promise<void> {
    const { admin, signal } = this.#options;
    const headers = { "content-type": "application/json" };
    const body = JSON.stringify({ verb: "resume", show: "failing" });
    // Without an answer, calls are tried again at their time.
    await fetch(`${admin}/stet/operations`, { method: "POST", headers, body, signal }).catch(
      () => undefined,
    );
  }

  #note(digest: string): void {
    try {
      mkdirSync(dirname(this.#options.noteFile), { recursive: true });
      writeFileSync(this.#options.noteFile, digest);
    } catch {
      // The next start makes a revision that is not needed.
    }
  }

  async #register(
    served: string,
    { usesHttp1, sdk }: { readonly usesHttp1: boolean; readonly sdk: string | undefined },
  ): Promise<void> {
    const { signal, uri, print, warn, onFirst } = this.#options;
    const digest = createHash("sha256").update(`${sdk} ${served}`).digest("hex");
    const known = this.#registered === undefined ? await this.#findKnown(digest) : [];
    const result =
      known.length > 0
        ? ({ kind: "registered", services: known } as const)
        : await register({ ...this.#options, usesHttp1 }, true);
    if (signal.aborted) return;
    if (result.kind !== "registered") {
      warn(`The service at ${uri} could not be registered: ${result.reason}`);
      // What is refused is tried again when it has changed.
      if (result.kind === "refused") this.#registered = served;
      else setTimeout(() => void this.#follow(), AGAIN_MS);
      return;
    }
    const isFirst = this.#registered === undefined;
    this.#registered = served;
    this.#note(digest);
    print(`Registered ${uri}: ${listServices(result.services)}`);
    tellOfMetadata(result.services, this.#options);
    if (isFirst) onFirst(result.services);
    await this.#retryCalls();
  }
}

/**
 * Resolves with what is wrong with a service, as soon as that is certain: no server answers, or
 * one that serves no handlers. Undefined if nothing is.
 *
 * @param pause how long it has to be like that
 */
export async function findFault(
  service: Pick<RegisteredService, "isRegistered" | "isThere">,
  pause: () => Promise<unknown>,
): Promise<"absent" | "stranger" | undefined> {
  await pause();
  for (let wasThere = service.isThere; !service.isRegistered; wasThere = service.isThere) {
    await pause();
    // A service that has just started may still answer.
    if (service.isRegistered || service.isThere !== wasThere) continue;
    return wasThere ? "stranger" : "absent";
  }
  return undefined;
}
