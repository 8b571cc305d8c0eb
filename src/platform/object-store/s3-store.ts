import { createHash } from "node:crypto";
import { contentsOfElements, isXmlRootClosed, textOfElement } from "#platform/aws/index";
import { AccessDeniedProbe } from "./access-denied-probe.ts";
import {
  type BucketOptions,
  BucketStore,
  LISTING_PAGE_BYTES_MAX,
  type ListingPage,
  type ListingPageRequest,
} from "./bucket-store.ts";
import { objectChangedError, type PutOptions, type StoredObject } from "./object-store.ts";
import {
  BODY_HASH_HEADER,
  isAmbiguousAccessDenied,
  type S3Access,
  s3ErrorCodeOf,
  s3FailureOf,
  s3Protocol,
} from "./s3-protocol.ts";
import {
  hasSuccessStatus,
  replyTextOf,
  type StoreReply,
  type StoreRequest,
} from "./store-client.ts";

export interface S3StoreOptions extends BucketOptions, S3Access {
  /** If true, nothing may be written, not even to probe permissions. */
  readonly isReadOnly: boolean;
  /** Headers for every write that request server-side encryption. */
  readonly encryptionHeaders: Readonly<Record<string, string>>;
}

/**
 * Stores objects in a bucket of S3 or a compatible service. Conditional writes need support for
 * `If-Match` and `If-None-Match`.
 */
export class S3Store extends BucketStore {
  readonly #denials: AccessDeniedProbe;
  readonly #encryptionHeaders: Readonly<Record<string, string>>;
  /**
   * The form in which the service accepts ETags in `If-Match`. Undefined until such a write has
   * succeeded.
   */
  #tagForm: "as-given" | "unquoted" | undefined;

  constructor(options: S3StoreOptions) {
    super(options, s3Protocol(options));
    const canRead = async (key: string) =>
      hasSuccessStatus(await this.client.send(this.#reading(key)));
    this.#denials = new AccessDeniedProbe({ ...options, store: this, canRead });
    this.#encryptionHeaders = options.encryptionHeaders;
  }

  async put(key: string, bytes: Uint8Array, options: PutOptions = {}): Promise<string> {
    const { replaces, sha256 = createHash("sha256").update(bytes).digest("hex") } = options;
    const write = (condition: Readonly<Record<string, string>>) =>
      this.client.send({
        method: "PUT",
        key: this.prefix + key,
        headers: {
          "content-length": `${bytes.length}`,
          [BODY_HASH_HEADER]: sha256,
          // Send the checksum in its own header, which buckets with object lock require even though
          // the signature already covers the hash.
          "x-amz-checksum-sha256": Buffer.from(sha256, "hex").toString("base64"),
          ...this.#encryptionHeaders,
          ...condition,
        },
        body: bytes,
        accepts: (reply) => replaces !== undefined && isConflict(reply),
      });
    const reply =
      replaces?.version === undefined
        ? await write(replaces === undefined ? {} : { "if-none-match": "*" })
        : await this.#replace(key, replaces.version, (tag) => write({ "if-match": tag }));
    if (!hasSuccessStatus(reply)) throw objectChangedError(key);
    // Tolerate a response without an ETag, unless it is an HTML page, which cannot come from the
    // object store.
    if (reply.headers.etag === undefined && /<html/i.test(replyTextOf(reply))) {
      throw this.strangeReply({ method: "PUT", key: this.prefix + key }, "ETag");
    }
    return reply.headers.etag ?? "";
  }

  /**
   * Replaces an object with `If-Match`. Some versions of Ceph, and services built on it, return
   * quoted ETags but match only unquoted ones. So this falls back to the unquoted ETag, but only if
   * the quoted one was refused although it is current: another service might ignore an unquoted
   * ETag, and overwrite the object.
   */
  async #replace(
    key: string,
    version: string,
    write: (tag: string) => Promise<StoreReply>,
  ): Promise<StoreReply> {
    const unquoted = version.replace(/^"(.+)"$/, "$1");
    const form = this.#tagForm;
    const reply = await write(form === "unquoted" ? unquoted : version);
    if (form !== undefined) return reply;
    if (hasSuccessStatus(reply)) this.#tagForm = "as-given";
    if (reply.status !== 412 || unquoted === version) return reply;
    const accepts = ({ status }: StoreReply) => status === 403 || status === 404;
    const present = await this.client.send({ method: "HEAD", key: this.prefix + key, accepts });
    if (present.headers.etag !== version) return reply;
    const second = await write(unquoted);
    if (hasSuccessStatus(second)) this.#tagForm = "unquoted";
    return second;
  }

  async get(key: string, replyBytesMax: number): Promise<StoredObject | undefined> {
    const request = { ...this.#reading(key), replyBytesMax };
    const reply = await this.client.send(request);
    if (hasSuccessStatus(reply)) return { bytes: reply.body, version: reply.headers.etag ?? "" };
    const advice = reply.status === 403 ? await this.#denials.adviceFor(key) : undefined;
    if (advice === undefined) return undefined;
    throw this.client.errorOf(request, s3FailureOf(reply, advice));
  }

  async delete(key: string): Promise<void> {
    await this.client.send({ method: "DELETE", key: this.prefix + key, accepts: isMissing });
  }

  protected async readPage({ query, token }: ListingPageRequest): Promise<ListingPage> {
    const request: StoreRequest = {
      method: "GET",
      key: "",
      query: { "list-type": "2", ...query, ...(token && { "continuation-token": token }) },
      replyBytesMax: LISTING_PAGE_BYTES_MAX,
    };
    const xml = replyTextOf(await this.client.send(request));
    if (!/<(\w+:)?(ListBucket|IsTruncated|Contents)/.test(xml))
      throw this.strangeReply(request, "list of objects");
    const root = /<(?:\w+:)?(ListBucket\w*)/.exec(xml)?.[1];
    if (root && !isXmlRootClosed(xml, root))
      throw this.strangeReply(request, "whole list of objects");
    const isCut = textOfElement(xml, "IsTruncated") === "true";
    const next = isCut ? textOfElement(xml, "NextContinuationToken") : undefined;
    if (isCut && !next) throw this.strangeReply(request, "token for its next page");
    return {
      objects: contentsOfElements(xml, "Contents").map((object) => ({
        key: textOfElement(object, "Key") ?? "",
        bytes: Number(textOfElement(object, "Size")),
      })),
      folders: contentsOfElements(xml, "CommonPrefixes").map(
        (one) => textOfElement(one, "Prefix") ?? "",
      ),
      next,
    };
  }

  #reading(key: string): StoreRequest {
    const accepts = (reply: StoreReply) => isMissing(reply) || isAmbiguousAccessDenied(reply);
    return { method: "GET", key: this.prefix + key, accepts };
  }
}

function isMissing(reply: StoreReply): boolean {
  return reply.status === 404 && s3ErrorCodeOf(reply) !== "NoSuchBucket";
}

/**
 * Whether a write's condition failed. A 404 counts too: a missing object cannot be at the expected
 * version.
 */
function isConflict(reply: StoreReply): boolean {
  return reply.status === 409 || reply.status === 412 || isMissing(reply);
}
