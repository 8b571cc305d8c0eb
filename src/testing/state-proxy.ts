import type { PartitionScanner } from "#partition";
import type { Serde } from "./api.ts";

const JSON_SERDE: Serde<unknown> = {
  serialize: (value) => new TextEncoder().encode(JSON.stringify(value)),
  deserialize: (bytes) => JSON.parse(new TextDecoder().decode(bytes)),
};

/** Whose state it is, and how to reach it. */
export interface StateOptions {
  /** That of the node as it runs now. */
  readonly scanner: () => PartitionScanner;
  readonly adminUrl: string;
  readonly service: string;
  readonly key: string;
}

/** A `StateProxy`, without the types that only the test knows. */
export class ServerState {
  readonly #options: StateOptions;

  constructor(options: StateOptions) {
    this.#options = options;
  }

  async get(name: string, serde = JSON_SERDE): Promise<unknown> {
    const value = (await this.#read()).get(name);
    return value === undefined ? null : serde.deserialize(value);
  }

  async getAll(serde = JSON_SERDE): Promise<object> {
    const state = await this.#read();
    return Object.fromEntries([...state].map(([name, value]) => [name, serde.deserialize(value)]));
  }

  async set(name: string, value: unknown, serde = JSON_SERDE): Promise<void> {
    await this.#write((await this.#read()).set(name, serde.serialize(value)));
  }

  async setAll(values: object, serde = JSON_SERDE): Promise<void> {
    const state = Object.entries(values).map(
      ([name, value]) => [name, serde.serialize(value)] as const,
    );
    await this.#write(new Map(state));
  }

  async #read(): Promise<Map<string, Uint8Array>> {
    const { scanner, service, key: serviceKey } = this.#options;
    const state = new Map<string, Uint8Array>();
    for await (const rows of scanner().state({ service, serviceKey })) {
      for (const { key, value } of rows) state.set(key, value);
    }
    return state;
  }

  async #write(state: ReadonlyMap<string, Uint8Array>): Promise<void> {
    const { adminUrl, service, key } = this.#options;
    const newState = Object.fromEntries([...state].map(([name, value]) => [name, [...value]]));
    const response = await fetch(new URL(`services/${service}/state?wait=10s`, adminUrl), {
      method: "POST",
      headers: { "content-type": "application/json" },
      body: JSON.stringify({ object_key: key, new_state: newState }),
    });
    const text = await response.text();
    if (response.status !== 200) throw new Error(`State cannot be changed: ${text || "it waits"}`);
  }
}
