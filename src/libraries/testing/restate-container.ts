import { PassThrough, type Readable } from "node:stream";
import type { ContainerSetup, TestSettings } from "./api.ts";

/**
 * Lets suites that configure a Restate container keep that code. No container starts: the
 * configuration becomes the test server's settings.
 */
export class RestateContainer implements ContainerSetup {
  /** The image version that the suite requests. It has no effect. */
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

  /**
   * Passes the server's log to `consume`. The log level is `info`, unless the environment sets
   * another.
   */
  withLogConsumer(consume: (lines: Readable) => unknown): this {
    this.#settings = { STET_LOG_FILTER: "info", ...this.#settings };
    this.#log ??= new PassThrough({ encoding: "utf8" });
    consume(this.#log);
    return this;
  }

  /** Replays a handler from its journal after each wait. */
  alwaysReplay(): this {
    return this.withEnvironment({ STET_WORKER__INVOKER__INACTIVITY_TIMEOUT: "0s" });
  }

  /** Makes the first failure of a handler the result of its call. */
  disableRetries(): this {
    return this.withEnvironment({
      STET_DEFAULT_RETRY_POLICY__MAX_ATTEMPTS: "1",
      STET_DEFAULT_RETRY_POLICY__ON_MAX_ATTEMPTS: "kill",
    });
  }
}

/**
 * Renames `RESTATE_…` settings to `STET_…`. Otherwise the test server's `STET_…` defaults would
 * take precedence over the suite's settings.
 */
function withOwnPrefix(settings: TestSettings): TestSettings {
  return Object.fromEntries(
    Object.entries(settings).map(([name, value]) => [name.replace(/^RESTATE_/, "STET_"), value]),
  );
}
