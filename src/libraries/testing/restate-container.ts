import { PassThrough, type Readable } from "node:stream";
import type { ContainerSetup, TestSettings } from "./api.ts";

/**
 * Lets suites that configure a container of the original keep that code. No container starts: what
 * it is told becomes the settings of the test server.
 */
export class RestateContainer implements ContainerSetup {
  /** Of the image that the suite asks for; it has no effect. */
  readonly version: string;
  #settings: TestSettings = {};
  #log: PassThrough | undefined;

  constructor(version = "latest") {
    this.version = version;
  }

  get settings(): TestSettings {
    return this.#settings;
  }

  get log(): ContainerSetup["log"] {
    return this.#log;
  }

  withEnvironment(environment: TestSettings): this {
    this.#settings = { ...this.#settings, ...withOwnPrefix(environment) };
    return this;
  }

  /** Hands over the server's log, from the level `info` unless the environment names another. */
  withLogConsumer(consume: (lines: Readable) => unknown): this {
    this.#settings = { STET_LOG_FILTER: "info", ...this.#settings };
    this.#log ??= new PassThrough({ encoding: "utf8" });
    consume(this.#log);
    return this;
  }

  /** Runs a handler anew after each wait, from its journal. */
  alwaysReplay(): this {
    return this.withEnvironment({ STET_WORKER__INVOKER__INACTIVITY_TIMEOUT: "0s" });
  }

  /** The first failure of a handler is the result of its call. */
  disableRetries(): this {
    return this.withEnvironment({
      STET_DEFAULT_RETRY_POLICY__MAX_ATTEMPTS: "1",
      STET_DEFAULT_RETRY_POLICY__ON_MAX_ATTEMPTS: "kill",
    });
  }
}

/** `STET_…` wins over `RESTATE_…`, so the test server's defaults would hide the other spelling. */
function withOwnPrefix(settings: TestSettings): TestSettings {
  return Object.fromEntries(
    Object.entries(settings).map(([name, value]) => [name.replace(/^RESTATE_/, "STET_"), value]),
  );
}
