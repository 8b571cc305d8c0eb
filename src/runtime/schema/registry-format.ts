/**
 * The storage format of the registry. From cluster format 4 on, a root document lists the
 * deployments, and each deployment has a separate document (a part), so that a registration writes
 * only one deployment. In earlier formats, all deployments are in a single document
 * (`schema-document.ts`). They move to separate documents with the first change after the upgrade.
 */

import { gunzipSync, gzipSync } from "node:zlib";
import { assert } from "#base/assert";
import { decodeJson, encodeJson } from "#base/json-bytes";
import type { Random } from "#base/random";
import { formatAllows } from "#core/records/formats";
import { SCHEMA_DOCUMENT_NAME } from "#platform/documents/document-table";
import { type SecretCodec, SecretEncryptor } from "#platform/documents/secret-encryptor";
import type {
  DocumentFormat,
  DocumentStore,
  StoredDocument,
} from "#platform/documents/versioned-document";
import { DeploymentParser } from "./deployment-parser.ts";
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
import { SharedHandlers } from "./shared-handlers.ts";

const FORMAT_VERSION = 2;
/**
 * Name prefix of the deployment documents. It sorts before the registry's root document, so copying
 * in name order copies the deployments before the root that refers to them.
 */
const PART_PREFIX = "schema/deployments/";
/**
 * The limit for the JSON of all deployments together. Each node holds them decoded, which takes
 * about twice as much memory.
 */
export const PARTS_BYTES_MAX = 256 * 1024 * 1024;
/** Each deployment counts as at least this many bytes toward the limit. */
const PART_BYTES_MIN = 2_048;
/**
 * A repeated handler, and a removed deployment, count with this share of their size. They take
 * little memory, but each start still reads them.
 */
const REDUCED_SHARE = 1 / 4;
const NONCE_BYTES = 9;

/** A document store that can also read and list this node's local copies, and delete documents. */
export interface RegistryDocumentStore extends DocumentStore {
  get(name: string): Promise<StoredDocument | undefined>;
  list(prefix: string): Promise<readonly string[]>;
  delete(name: string, expectedVersion: number): Promise<unknown>;
}

export interface RegistryDocumentFormatOptions {
  readonly documents: RegistryDocumentStore;
  readonly random: Random;
  /** Returns the format that the cluster has enabled. Defaults to the newest format. */
  readonly format?: () => number;
  readonly secrets?: SecretEncryptor;
}

/**
 * A deployment, or the name of its document. The name consists of the id, a nonce, and the size of
 * the JSON in bytes.
 */
type Item = StoredDeployment | string;

interface StoredRegistry {
  readonly formatVersion: number;
  readonly deployments: readonly Item[];
  readonly removed?: readonly Item[];
}

/** Reads and writes the registry, and caches deployments so that they are not read again. */
export class RegistryDocumentFormat implements DocumentFormat<SchemaDocument> {
  readonly name = SCHEMA_DOCUMENT_NAME;
  readonly empty = EMPTY_SCHEMA_DOCUMENT;
  readonly #options: RegistryDocumentFormatOptions;
  readonly #codec: SecretCodec<StoredDeployment>;
  /** The deployments of the registry version that was last read or written, by document name. */
  #parts = new Map<string, StoredDeployment>();
  readonly #names = new WeakMap<StoredDeployment, string>();
  /** The deployment documents that the change in progress has added, by name. */
  #added = new Map<string, StoredDeployment>();
  readonly #handlers = new SharedHandlers();

  constructor(options: RegistryDocumentFormatOptions) {
    this.#options = options;
    this.#codec = deploymentCodec(options.secrets ?? new SecretEncryptor());
  }

  get bytesMax(): number {
    return this.#hasParts ? PARTS_BYTES_MAX : SCHEMA_DOCUMENT_BYTES_MAX;
  }

  /**
   * Whether to write each deployment as a separate document: true if the cluster's format allows
   * it, or if another node, which learned of the upgrade first, has already written such documents.
   */
  get #hasParts(): boolean {
    const { format } = this.#options;
    return (
      this.#parts.size > 0 || format === undefined || formatAllows(format(), "deployment-documents")
    );
  }

  /**
   * Returns the size that counts toward the limit. Removing a deployment never raises it, so a full
   * registry can always shrink.
   */
  weigh(contents: Uint8Array): number {
    const stored = decodeJson<StoredRegistry>(contents);
    if (stored.formatVersion !== FORMAT_VERSION) return contents.length;
    const [present, removed] = [namesOf(stored.deployments), namesOf(stored.removed ?? [])];
    const parts = present.flatMap((name) => this.#parts.get(name) ?? this.#added.get(name) ?? []);
    const repeated = this.#handlers.repeatedBytes(parts);
    const bytes = sizeOf(present) - repeated + (repeated + sizeOf(removed)) * REDUCED_SHARE;
    const least = (present.length + removed.length) * PART_BYTES_MIN;
    return contents.length + Math.ceil(Math.max(bytes, least));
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
   * Finds deployment documents that have unencrypted secrets and that the registry does not
   * reference. They are left over from a failed deletion, or belong to a registration in progress.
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

  /**
   * Decodes the registry's root document, and reads the deployment documents that it references.
   * Returns undefined if one of them is gone because a newer registry version has replaced
   * `contents`.
   */
  async decode(contents: Uint8Array): Promise<SchemaDocument | undefined> {
    const stored = decodeJson<StoredRegistry>(contents);
    if (stored.formatVersion !== FORMAT_VERSION)
      return decodeSchemaDocument(contents, this.#codec.read);
    const { formatVersion, deployments, removed = [], ...unknown } = stored;
    const names = namesOf(deployments, removed);
    const parts = new Map<string, StoredDeployment>();
    const parser = new DeploymentParser();
    const read = async (name: string) => {
      const part = this.#parts.get(name) ?? (await this.#read(name, parser));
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
    this.#forgetUnusedHandlers();
    const whole = <T extends StoredDeployment>(item: Item): T =>
      (typeof item === "string" ? parts.get(item) : this.#codec.read(item)) as T;
    return {
      ...unknown,
      deployments: deployments.map(whole<StoredDeployment>),
      removed: removed.map(whole<RemovedDeployment>),
    };
  }

  /**
   * Deletes the documents that the registry no longer references. A failed deletion is ignored,
   * since the leftovers are small.
   */
  onWritten(before: Uint8Array | undefined, after: Uint8Array, isWritten: boolean): void {
    if (!isWritten) {
      for (const deployment of this.#added.values()) this.#names.delete(deployment);
      this.removeUnnamed([...this.#added.keys()]).catch(() => undefined);
      this.#handlers.keepOnly(this.#parts.values());
      return;
    }
    for (const [name, deployment] of this.#added) this.#parts.set(name, deployment);
    const kept = new Set(namesIn(after));
    for (const name of before === undefined ? [] : namesIn(before)) {
      if (!kept.has(name)) this.#remove(name);
    }
    this.#forgetUnusedHandlers();
  }

  #forgetUnusedHandlers(): void {
    this.#handlers.keepOnly([...this.#parts.values(), ...this.#added.values()]);
  }

  /**
   * Deletes the given deployment documents, except those that the latest registry references.
   *
   * A write that was reported as failed may have succeeded, if its response was lost and another
   * change followed before the retry. Its documents must then stay.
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
    this.#handlers.share(deployment);
    this.#added.set(name, deployment);
    const { isWritten } = await documents.put(PART_PREFIX + name, gzipSync(json), 0);
    assert(isWritten, "a deployment gets a document of its own");
    this.#names.set(deployment, name);
    return name;
  }

  /** With a parser, it shares the handlers right away, so that a start never holds all copies. */
  async #read(name: string, parser?: DeploymentParser): Promise<StoredDeployment | undefined> {
    const document = await this.#options.documents.get(PART_PREFIX + name);
    if (document === undefined) return undefined;
    const part = this.#codec.read((parser ?? JSON).parse(gunzipSync(document.contents).toString()));
    if (parser !== undefined) this.#handlers.share(part);
    this.#names.set(part, name);
    return part;
  }
}

function namesOf(...lists: readonly (readonly Item[])[]): readonly string[] {
  return lists.flat().filter((item) => typeof item === "string");
}

function sizeOf(names: readonly string[]): number {
  const sizes = names.map((name) => Math.max(PART_BYTES_MIN, Number(name.split(".").at(-1))));
  return sizes.reduce((sum, size) => sum + size, 0);
}

function namesIn(contents: Uint8Array): readonly string[] {
  const stored = decodeJson<StoredRegistry>(contents);
  return stored.formatVersion === FORMAT_VERSION
    ? namesOf(stored.deployments, stored.removed ?? [])
    : [];
}
