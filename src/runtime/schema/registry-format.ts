/**
 * How the registry is stored from format 4 of the cluster on: a document that names the
 * deployments, and one for each of them, so that a registration writes one deployment and not all.
 * Before, all stand in the one document (`schema-document.ts`), and move out with the next change.
 */

import { gunzipSync, gzipSync } from "node:zlib";
import { assert } from "#base/assert";
import { decodeJson, encodeJson } from "#base/json-bytes";
import type { Random } from "#base/random";
import { allows } from "#core/records/formats";
import { SCHEMA_DOCUMENT_NAME } from "#platform/documents/document-table";
import { type SecretCodec, SecretKeeper } from "#platform/documents/secret-keeper";
import type {
  DocumentFormat,
  DocumentStore,
  StoredDocument,
} from "#platform/documents/versioned-document";
import { deploymentCodec } from "./deployment-secrets.ts";
import {
  decodeSchemaDocument,
  EMPTY_SCHEMA_DOCUMENT,
  encodeSchemaDocument,
  type RemovedDeployment,
  SCHEMA_DOCUMENT_BYTES_MAX,
  type SchemaDocument,
  type StoredDeployment,
} from "./schema-document.ts";

const FORMAT_VERSION = 2;
/** Sorts before the registry: who copies documents in their order has the deployments first. */
const PART_PREFIX = "schema/deployments/";
/** JSON of all deployments: each node holds it, decoded, in some times as much memory. */
const PARTS_BYTES_MAX = 256 * 1024 * 1024;
/** What a deployment counts at least. */
const PART_BYTES_MIN = 2_048;
const NONCE_BYTES = 9;

/** Documents that are read as this node has them, and removed. */
export interface PartStore extends DocumentStore {
  get(name: string): Promise<StoredDocument | undefined>;
  list(prefix: string): Promise<readonly string[]>;
  delete(name: string, expectedVersion: number): Promise<unknown>;
}

/** What the format is made of. */
export interface RegistryFormatOptions {
  readonly documents: PartStore;
  readonly random: Random;
  /** Format that the cluster has released; the newest if nothing is said. */
  readonly format?: () => number;
  readonly secrets?: SecretKeeper;
}

/** A deployment, or the name of its document: its id, a random part, and the bytes of its JSON. */
type Item = StoredDeployment | string;

interface StoredRegistry {
  readonly formatVersion: number;
  readonly deployments: readonly Item[];
  readonly removed?: readonly Item[];
}

/** Reads and writes the registry; deployments that are known are not read again. */
export class RegistryFormat implements DocumentFormat<SchemaDocument> {
  readonly name = SCHEMA_DOCUMENT_NAME;
  readonly empty = EMPTY_SCHEMA_DOCUMENT;
  readonly #options: RegistryFormatOptions;
  readonly #codec: SecretCodec<StoredDeployment>;
  /** Those of the registry that was read or written last, by the names of their documents. */
  #parts = new Map<string, StoredDeployment>();
  readonly #names = new WeakMap<StoredDeployment, string>();
  /** Those that the change under way has added. */
  #added = new Map<string, StoredDeployment>();

  constructor(options: RegistryFormatOptions) {
    this.#options = options;
    this.#codec = deploymentCodec(options.secrets ?? new SecretKeeper());
  }

  get bytesMax(): number {
    return this.#hasParts ? PARTS_BYTES_MAX : SCHEMA_DOCUMENT_BYTES_MAX;
  }

  /** Another node may have heard earlier that the upgrade is finished. */
  get #hasParts(): boolean {
    const { format } = this.#options;
    return this.#parts.size > 0 || format === undefined || allows(format(), "deployment-documents");
  }

  weigh(contents: Uint8Array): number {
    const names = namesIn(contents);
    const sizes = names.map((name) => Math.max(PART_BYTES_MIN, Number(name.split(".").at(-1))));
    return sizes.reduce((sum, size) => sum + size, contents.length);
  }

  settle(document: SchemaDocument): SchemaDocument {
    const { settle } = this.#codec;
    const deployments = document.deployments.map(settle);
    const removed = document.removed.map(settle) as RemovedDeployment[];
    const isSame =
      deployments.every((each, i) => each === document.deployments[i]) &&
      removed.every((each, i) => each === document.removed[i]);
    return isSame ? document : { ...document, deployments, removed };
  }

  /**
   * The documents with unencrypted secrets that the registry does not name: a node has failed to
   * remove them, or is registering them right now.
   */
  async findExposed(): Promise<readonly string[]> {
    const exposed: string[] = [];
    for (const path of await this.#options.documents.list(PART_PREFIX)) {
      const name = path.slice(PART_PREFIX.length);
      const part = this.#parts.has(name) ? undefined : await this.#read(name);
      if (part !== undefined && this.#codec.settle(part) !== part) exposed.push(name);
    }
    return exposed;
  }

  async encode(document: SchemaDocument): Promise<Uint8Array> {
    this.#added = new Map();
    if (!this.#hasParts) return encodeSchemaDocument(document, this.#codec.write);
    const name = (deployment: StoredDeployment) => this.#nameOf(deployment);
    const [deployments, removed] = await Promise.all([
      Promise.all(document.deployments.map(name)),
      Promise.all(document.removed.map(name)),
    ]);
    const stored = { formatVersion: FORMAT_VERSION, ...document, deployments, removed };
    return encodeJson(stored);
  }

  /** Undefined if a newer registry has taken the place of this one. */
  async decode(contents: Uint8Array): Promise<SchemaDocument | undefined> {
    const stored = decodeJson<StoredRegistry>(contents);
    if (stored.formatVersion !== FORMAT_VERSION)
      return decodeSchemaDocument(contents, this.#codec.read);
    const { formatVersion, deployments, removed = [], ...unknown } = stored;
    const names = namesOf(deployments, removed);
    const parts = new Map<string, StoredDeployment>();
    const read = async (name: string) => {
      const part = this.#parts.get(name) ?? (await this.#read(name));
      if (part !== undefined) parts.set(name, part);
    };
    await Promise.all(names.map(read));
    if (parts.size < names.length) {
      const latest = await this.#options.documents.get(this.name);
      const isLatest = latest !== undefined && Buffer.compare(latest.contents, contents) === 0;
      assert(!isLatest, "the registry has the documents of all its deployments");
      return undefined;
    }
    this.#parts = parts;
    const whole = <T extends StoredDeployment>(item: Item): T =>
      (typeof item === "string" ? parts.get(item) : this.#codec.read(item)) as T;
    return {
      ...unknown,
      deployments: deployments.map(whole<StoredDeployment>),
      removed: removed.map(whole<RemovedDeployment>),
    };
  }

  /** Removes the documents that nothing names any more; what stays after a failure is small. */
  onWritten(before: Uint8Array | undefined, after: Uint8Array, isWritten: boolean): void {
    if (!isWritten) {
      for (const deployment of this.#added.values()) this.#names.delete(deployment);
      this.removeUnnamed([...this.#added.keys()]).catch(() => undefined);
      return;
    }
    for (const [name, deployment] of this.#added) this.#parts.set(name, deployment);
    const kept = new Set(namesIn(after));
    for (const name of before === undefined ? [] : namesIn(before)) {
      if (!kept.has(name)) this.#remove(name);
    }
  }

  /**
   * The answer to a write may have been lost, and another change have followed before it was asked
   * for again: then it counts as not written, and the registry names its documents all the same.
   */
  async removeUnnamed(names: readonly string[]): Promise<void> {
    const latest = await this.#options.documents.getLatest(this.name);
    const kept = new Set(latest === undefined ? [] : namesIn(latest.contents));
    for (const name of names) if (!kept.has(name)) this.#remove(name);
  }

  #remove(name: string): void {
    this.#parts.delete(name);
    this.#options.documents.delete(PART_PREFIX + name, 1).catch(() => undefined);
  }

  async #nameOf(deployment: StoredDeployment): Promise<string> {
    const known = this.#names.get(deployment);
    if (known !== undefined) return known;
    const { documents, random } = this.#options;
    const json = Buffer.from(JSON.stringify(this.#codec.write(deployment)));
    const nonce = Buffer.from(random.nextBytes(NONCE_BYTES)).toString("base64url");
    const name = `${deployment.id}~${nonce}.${json.length}`;
    this.#added.set(name, deployment);
    const { isWritten } = await documents.put(PART_PREFIX + name, gzipSync(json), 0);
    assert(isWritten, "a deployment gets a document of its own");
    this.#names.set(deployment, name);
    return name;
  }

  async #read(name: string): Promise<StoredDeployment | undefined> {
    const document = await this.#options.documents.get(PART_PREFIX + name);
    if (document === undefined) return undefined;
    const part = this.#codec.read(JSON.parse(gunzipSync(document.contents).toString()));
    this.#names.set(part, name);
    return part;
  }
}

function namesOf(...lists: readonly (readonly Item[])[]): readonly string[] {
  return lists.flat().filter((item) => typeof item === "string");
}

function namesIn(contents: Uint8Array): readonly string[] {
  const stored = decodeJson<StoredRegistry>(contents);
  return stored.formatVersion === FORMAT_VERSION
    ? namesOf(stored.deployments, stored.removed ?? [])
    : [];
}
