import { createHash } from "node:crypto";
import type { Random } from "#base/random";
import { encodePathSegment } from "#base/url-path";
import { encodeQuery } from "#platform/aws/index";
import { parseJsonFields } from "#platform/aws/tokens";
import {
  type BucketOptions,
  BucketStore,
  KEYS_PER_LISTING_PAGE,
  LISTING_PAGE_BYTES_MAX,
  type ListingPage,
  type ListingPageRequest,
} from "./bucket-store.ts";
import type { GoogleAccess } from "./google-access.ts";
import { objectChangedError, type PutOptions, type StoredObject } from "./object-store.ts";
import {
  formatFailureReason,
  hasSuccessStatus,
  RETRYABLE_STATUSES,
  replyTextOf,
  type StoreProtocol,
  type StoreReply,
  type StoreRequest,
} from "./store-client.ts";

const BOUNDARY_BYTES = 16;
const ADVICE: Readonly<Record<number, string>> = {
  403: "Writing needs the role roles/storage.objectUser, and reading roles/storage.objectViewer",
  404: "There is no such bucket: create it",
};

/**
 * An object store on a bucket in Google Cloud Storage, through its JSON API. An object's version is
 * its generation.
 */
export class GoogleStore extends BucketStore {
  readonly #random: Random;

  constructor(options: BucketOptions & GoogleAccess) {
    super(options, googleProtocol(options));
    this.#random = options.random;
  }

  async put(key: string, bytes: Uint8Array, { replaces }: PutOptions = {}): Promise<string> {
    const name = this.prefix + key;
    // A multipart upload sends metadata before the contents, so that the service can verify the
    // checksum.
    const md5Hash = createHash("md5").update(bytes).digest("base64");
    const boundary = Buffer.from(this.#random.nextBytes(BOUNDARY_BYTES)).toString("hex");
    const head = Buffer.from(
      `--${boundary}\r\nContent-Type: application/json; charset=UTF-8\r\n\r\n` +
        `${JSON.stringify({ name, md5Hash })}\r\n` +
        `--${boundary}\r\nContent-Type: application/octet-stream\r\n\r\n`,
    );
    const tail = Buffer.from(`\r\n--${boundary}--\r\n`);
    const request: StoreRequest = {
      method: "POST",
      key: name,
      // `ifGenerationMatch=0` makes the write succeed only if the object does not exist.
      query: {
        uploadType: "multipart",
        ...(replaces && { ifGenerationMatch: replaces.version ?? "0" }),
      },
      headers: {
        "content-type": `multipart/related; boundary=${boundary}`,
        "content-length": `${head.length + bytes.length + tail.length}`,
      },
      body: Buffer.concat([head, bytes, tail]),
      accepts: (reply) => replaces !== undefined && isConflict(reply),
    };
    const reply = await this.client.send(request);
    if (!hasSuccessStatus(reply)) throw objectChangedError(key);
    return this.#versionOf(request, parseJsonFields(replyTextOf(reply))["generation"]);
  }

  async get(key: string, replyBytesMax: number): Promise<StoredObject | undefined> {
    const object = { key: this.prefix + key, replyBytesMax, accepts: isMissing };
    const request: StoreRequest = { ...object, method: "GET", query: { alt: "media" } };
    const reply = await this.client.send(request);
    if (!hasSuccessStatus(reply)) return undefined;
    const version = this.#versionOf(request, reply.headers["x-goog-generation"]);
    return { bytes: reply.body, version };
  }

  async delete(key: string): Promise<void> {
    await this.client.send({ method: "DELETE", key: this.prefix + key, accepts: isMissing });
  }

  protected async readPage({ query, token }: ListingPageRequest): Promise<ListingPage> {
    const request: StoreRequest = {
      method: "GET",
      key: "",
      query: {
        ...query,
        maxResults: `${KEYS_PER_LISTING_PAGE}`,
        fields: "kind,items(name,size),prefixes,nextPageToken",
        ...(token && { pageToken: token }),
      },
      replyBytesMax: LISTING_PAGE_BYTES_MAX,
    };
    const page: {
      readonly kind?: string;
      readonly items?: readonly { readonly name: string; readonly size?: string }[];
      readonly prefixes?: readonly string[];
      readonly nextPageToken?: string;
    } = parseJsonFields(replyTextOf(await this.client.send(request)));
    if (page.kind !== "storage#objects") throw this.strangeReply(request, "list of objects");
    return {
      objects: page.items?.map(({ name, size = 0 }) => ({ key: name, bytes: Number(size) })) ?? [],
      folders: page.prefixes ?? [],
      next: page.nextPageToken,
    };
  }

  #versionOf(request: StoreRequest, generation: unknown): string {
    if (typeof generation === "string" && generation !== "") return generation;
    throw this.strangeReply(request, "generation");
  }
}

function googleProtocol({ endpoint, bucket, tokens }: BucketOptions & GoogleAccess): StoreProtocol {
  const base = endpoint.pathname.replace(/\/$/, "");
  const objects = `/storage/v1/b/${encodePathSegment(bucket)}/o`;
  return async ({ method, key, query = {}, headers }) => {
    const token = await tokens?.get();
    const named = key === "" ? objects : `${objects}/${encodePathSegment(key)}`;
    const path = base + (method === "POST" ? `/upload${objects}` : named);
    const search = encodeQuery(query);
    return {
      path: search === "" ? path : `${path}?${search}`,
      headers: { ...headers, ...(token && { authorization: `Bearer ${token.value}` }) },
      explain(reply) {
        const { status } = reply;
        const isStale = status === 401 && token !== undefined;
        if (isStale) tokens?.forget(token);
        const reason = formatFailureReason(`${status} ${messageOf(reply)}`, ADVICE[status]);
        return { reason, isRetryable: RETRYABLE_STATUSES.has(status), isStale };
      },
    };
  };
}

/** Returns the message of an error response. It is plain text for downloads, and JSON otherwise. */
function messageOf(reply: StoreReply): string {
  const text = replyTextOf(reply);
  return String(Object(parseJsonFields(text)["error"]).message ?? text);
}

function isMissing(reply: StoreReply): boolean {
  return reply.status === 404 && !/bucket does not exist/i.test(messageOf(reply));
}

/**
 * Whether a write's condition failed. A violated organization policy also causes status 412, but is
 * told apart by the constraint that its message names.
 */
function isConflict(reply: StoreReply): boolean {
  return reply.status === 412 && !/constraint|orgPolicy/i.test(replyTextOf(reply));
}
