import { ServerError } from "#core/errors/index";
import { insideElements, textOfElement } from "#platform/aws/index";
import { DenialCheck } from "./denial-check.ts";
import {
  asUrlPath,
  LISTED_OBJECTS_MAX,
  type ObjectEntry,
  type ObjectStore,
  type PutOptions,
  type StoredObject,
} from "./object-store.ts";
import { S3Client, type S3ClientOptions, type S3Request } from "./s3-client.ts";

export interface S3StoreOptions extends S3ClientOptions {
  /** Begins all keys; empty, or `a/b` without slashes around. */
  readonly prefix: string;
  /** Nothing may be written, not even to find out what is allowed. */
  readonly isReadOnly: boolean;
}

const SMALL_REPLY_BYTES_MAX = 64 * 1024;
/** A page has up to 1,000 keys of up to 1,024 bytes. */
const LIST_REPLY_BYTES_MAX = 8 * 1024 * 1024;

/**
 * Objects of a bucket, in S3 or anything that speaks its protocol.
 *
 * Objects are small enough for one PUT each, which is atomic and whose checksum the service
 * verifies. Conditional writes need a service that knows `If-Match` and `If-None-Match`.
 */
export class S3Store implements ObjectStore {
  readonly location: string;
  readonly #client: S3Client;
  readonly #prefix: string;
  readonly #denials: DenialCheck;

  constructor(options: S3StoreOptions) {
    this.#client = new S3Client(options);
    const canRead = async (key: string): Promise<boolean> => {
      const reply = await this.#client.send(this.#requestFor(key, SMALL_REPLY_BYTES_MAX));
      return reply.status === 200;
    };
    this.#denials = new DenialCheck({ ...options, store: this, canRead });
    this.#prefix = options.prefix === "" ? "" : `${options.prefix}/`;
    this.location = `s3://${options.bucket}/${asUrlPath(options.prefix)}`;
  }

  async put(key: string, bytes: Uint8Array, options: PutOptions = {}): Promise<string> {
    const { replaces, sha256 } = options;
    const reply = await this.#client.send({
      method: "PUT",
      key: this.#prefix + key,
      headers: replaces === undefined ? {} : conditionOf(replaces.version),
      body: bytes,
      ...(sha256 === undefined ? {} : { bodySha256: sha256 }),
      replyBytesMax: SMALL_REPLY_BYTES_MAX,
      // 404: there is nothing that could be at the version.
      expects: replaces === undefined ? [200] : [200, 404, 409, 412],
    });
    if (reply.status !== 200) {
      throw new ServerError("OBJECT_CHANGED", `Another writer has changed "${key}"`, {
        details: { key },
      });
    }
    return reply.headers.etag ?? "";
  }

  async get(key: string, bytesMax: number): Promise<StoredObject | undefined> {
    const request = this.#requestFor(key, bytesMax);
    const reply = await this.#client.send(request);
    if (reply.status === 403) {
      const advice = await this.#denials.adviceFor(key);
      if (advice === undefined) return undefined;
      throw this.#client.denialError(request, reply, advice);
    }
    if (reply.status === 200) return { bytes: reply.body, version: reply.headers.etag ?? "" };
    const code = textOfElement(Buffer.from(reply.body).toString("utf8"), "Code");
    if (code !== "NoSuchBucket") return undefined;
    throw new ServerError("OBJECT_STORE_REFUSED", `There is no bucket for ${this.location}`, {
      details: { location: this.location, key },
    });
  }

  #requestFor(key: string, replyBytesMax: number): S3Request {
    const expects = [200, 404];
    return { method: "GET", key: this.#prefix + key, replyBytesMax, expects, takesDenial: true };
  }

  async list(prefix: string): Promise<readonly ObjectEntry[]> {
    const entries: ObjectEntry[] = [];
    for await (const xml of this.#pages(prefix, {})) {
      for (const object of insideElements(xml, "Contents")) {
        const key = textOfElement(object, "Key") ?? "";
        const bytes = Number(textOfElement(object, "Size"));
        entries.push({ key: key.slice(this.#prefix.length), bytes });
      }
      if (entries.length > LISTED_OBJECTS_MAX) throw this.#tooMany(prefix);
    }
    return entries;
  }

  async listFolders(folder: string): Promise<readonly string[]> {
    const names: string[] = [];
    const prefix = `${folder}/`;
    for await (const xml of this.#pages(prefix, { delimiter: "/" })) {
      for (const found of insideElements(xml, "CommonPrefixes")) {
        const path = textOfElement(found, "Prefix") ?? "";
        names.push(path.slice(this.#prefix.length + prefix.length).replace(/\/$/, ""));
      }
      if (names.length > LISTED_OBJECTS_MAX) throw this.#tooMany(prefix);
    }
    return names;
  }

  /** The pages of a listing, as XML. */
  async *#pages(prefix: string, query: Readonly<Record<string, string>>): AsyncGenerator<string> {
    let token: string | undefined;
    do {
      const reply = await this.#client.send({
        method: "GET",
        key: "",
        query: {
          "list-type": "2",
          prefix: this.#prefix + prefix,
          ...query,
          ...(token === undefined ? {} : { "continuation-token": token }),
        },
        replyBytesMax: LIST_REPLY_BYTES_MAX,
        expects: [200],
      });
      const xml = Buffer.from(reply.body).toString("utf8");
      yield xml;
      const isCut = textOfElement(xml, "IsTruncated") === "true";
      token = isCut ? textOfElement(xml, "NextContinuationToken") : undefined;
    } while (token !== undefined);
  }

  async delete(key: string): Promise<void> {
    await this.#client.send({
      method: "DELETE",
      key: this.#prefix + key,
      replyBytesMax: SMALL_REPLY_BYTES_MAX,
      expects: [200, 204, 404],
    });
  }

  close(): void {
    this.#client.close();
  }

  #tooMany(prefix: string): ServerError {
    const message = `More than ${LISTED_OBJECTS_MAX} objects in ${this.location}/${prefix}`;
    return new ServerError("OBJECT_STORE_REFUSED", message, {
      details: { location: this.location, key: prefix },
    });
  }
}

function conditionOf(version: string | undefined): Record<string, string> {
  return version === undefined ? { "if-none-match": "*" } : { "if-match": version };
}
