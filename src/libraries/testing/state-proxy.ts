import { plural } from "#base/plural";
import { urlPath } from "#base/url-path";
import { stateVersion } from "#core/model/index";
import type { PartitionScanner } from "#runtime/partition/index";
import type { Serde } from "./api.ts";

const JSON_SERDE: Serde<unknown> = {
  serialize: (value) => new TextEncoder().encode(JSON.stringify(value)),
  deserialize: (bytes) => JSON.parse(new TextDecoder().decode(bytes)),
};

/** The most tries of `set` while handlers change the state concurrently. */
const TRIES_MAX = 20;

/** Identifies an object's state, and the server that has it. */
export interface StateProxyOptions {
  /**
   * Returns the reader of the node's partition data. It is a function because a restart replaces
   * the node.
   */
  readonly scanner: () => PartitionScanner;
  readonly adminUrl: string;
  readonly service: string;
  readonly key: string;
  /**
   * The scope. It is null for the object outside all scopes, and undefined if the test has given
   * none.
   */
  readonly scope: string | null | undefined;
  /** Prints a remark for the author of the test. */
  readonly note: (text: string) => void;
}

/** Implements `StateProxy`, without its type parameters. */
export class ServerStateProxy {
  readonly #options: StateProxyOptions;
  #hasNoted = false;

  constructor(options: StateProxyOptions) {
    this.#options = options;
  }

  async get(name: string, serde = JSON_SERDE): Promise<unknown> {
    const value = (await this.#read("get")).get(name);
    return value === undefined ? null : serde.deserialize(value);
  }

  async getAll(serde = JSON_SERDE): Promise<object> {
    const state = await this.#read("get");
    return Object.fromEntries([...state].map(([name, value]) => [name, serde.deserialize(value)]));
  }

  async set(name: string, value: unknown, serde = JSON_SERDE): Promise<void> {
    // Only the whole state can be written, so check its version to avoid undoing a handler's
    // change.
    for (let tries = 0; tries < TRIES_MAX; tries++) {
      const state = await this.#read("set");
      const version = stateVersion(state);
      if (await this.#write(state.set(name, serde.serialize(value)), version)) return;
    }
    throw new Error(`"${name}" cannot be set: handlers keep changing the state`);
  }

  async setAll(values: object, serde = JSON_SERDE): Promise<void> {
    const state = Object.entries(values).map(
      ([name, value]) => [name, serde.serialize(value)] as const,
    );
    if (this.#options.scope === undefined) await this.#read("set");
    await this.#write(new Map(state));
  }

  /**
   * Reads the object's state.
   *
   * @throws Error if the test has given no scope, but needs to
   */
  async #read(purpose: "get" | "set"): Promise<Map<string, Uint8Array>> {
    const { scanner, service, key: serviceKey, scope: wanted, note } = this.#options;
    const states = new Map<string | null, Map<string, Uint8Array>>();
    for await (const rows of scanner().state({ service, serviceKey })) {
      for (const { scope = null, key, value } of rows) {
        states.set(scope, (states.get(scope) ?? new Map()).set(key, value));
      }
    }
    const own = states.get(wanted ?? null);
    if (own !== undefined || wanted !== undefined || states.size === 0) return own ?? new Map();
    const scopes = [...states.keys()].sort();
    const text =
      `${service}/${serviceKey} has state only in the ${plural(scopes.length, "scope")} ` +
      `${scopes.join(", ")}: pass { scope: "${scopes[0]}" } to stateOf, ` +
      "or { scope: null } for the object outside all scopes";
    if (purpose === "set" || scopes.length > 1) throw new Error(text);
    // Fall back to the only scope, for older tests that read their single tenant's state without
    // naming it.
    if (!this.#hasNoted) note(text);
    this.#hasNoted = true;
    return [...states.values()][0] ?? new Map();
  }

  /** Writes the whole state. Returns false if the state no longer has `version`. */
  async #write(state: ReadonlyMap<string, Uint8Array>, version?: string): Promise<boolean> {
    const { adminUrl, service, key, scope } = this.#options;
    const newState = Object.fromEntries([...state].map(([name, value]) => [name, [...value]]));
    const response = await fetch(new URL(urlPath`services/${service}/state?wait=10s`, adminUrl), {
      method: "POST",
      headers: { "content-type": "application/json" },
      body: JSON.stringify({ object_key: key, scope, new_state: newState, version }),
    });
    const text = await response.text();
    if (response.status === 409 && version !== undefined) return false;
    if (response.status !== 200) throw new Error(`State cannot be changed: ${text || "it waits"}`);
    return true;
  }
}
