import { createHash, createHmac } from "node:crypto";
import {
  contentsOfElements,
  encodePath,
  encodeQuery,
  isXmlRootClosed,
  textOfElement,
} from "#platform/aws/index";
import type { AzureAccess } from "./azure-access.ts";
import {
  type BucketOptions,
  BucketStore,
  KEYS_PER_LISTING_PAGE,
  LISTING_PAGE_BYTES_MAX,
  type ListingPage,
  type ListingPageRequest,
} from "./bucket-store.ts";
import {
  type ObjectEntry,
  objectChangedError,
  type PutOptions,
  type StoredObject,
} from "./object-store.ts";
import {
  formatFailureReason,
  hasSuccessStatus,
  RETRYABLE_STATUSES,
  replyTextOf,
  type StoreFailure,
  type StoreProtocol,
  type StoreReply,
  type StoreRequest,
} from "./store-client.ts";

const API_VERSION = "2023-11-03";
/**
 * Azure refuses a signature whose time is 15 minutes off, with the same code as a wrong signature.
 */
const SKEW_MS_MAX = 14 * 60_000;
/**
 * The error codes for a conditional write whose condition failed. The status is not enough, since
 * leases and immutable blobs cause the same statuses.
 */
const CONFLICTS = ["ConditionNotMet", "BlobAlreadyExists", "BlobNotFound"];
/** The headers that a Shared Key signature covers, in signing order. */
const SIGNED_HEADERS = [
  "content-encoding",
  "content-language",
  "content-length",
  "content-md5",
  "content-type",
  "date",
  "if-modified-since",
  "if-match",
  "if-none-match",
  "if-unmodified-since",
  "range",
];
const ADVICE: ReadonlyMap<string, string> = new Map([
  ["ContainerNotFound", "There is no such container: create it"],
  [
    "AuthorizationPermissionMismatch",
    "Writing needs the role Storage Blob Data Contributor, and reading Storage Blob Data Reader; " +
      "a SAS token needs the permissions rwdl",
  ],
  [
    "AuthenticationFailed",
    "Check that the key or SAS token is whole, belongs to this account, and has not expired",
  ],
  ["AuthorizationFailure", "Check the credentials, and the network rules of the storage account"],
]);

/**
 * An object store on the block blobs of one container in Azure Blob Storage. An object's version is
 * its ETag.
 */
export class AzureStore extends BucketStore {
  constructor(options: BucketOptions & AzureAccess) {
    super(options, azureProtocol(options));
  }

  async put(key: string, bytes: Uint8Array, { replaces }: PutOptions = {}): Promise<string> {
    const version = replaces?.version;
    const request: StoreRequest = {
      method: "PUT",
      key: this.prefix + key,
      headers: {
        "x-ms-blob-type": "BlockBlob",
        "content-length": `${bytes.length}`,
        "content-md5": createHash("md5").update(bytes).digest("base64"),
        ...(replaces &&
          (version === undefined ? { "if-none-match": "*" } : { "if-match": version })),
      },
      body: bytes,
      accepts: (reply) => replaces !== undefined && CONFLICTS.includes(codeOf(reply)),
    };
    const reply = await this.client.send(request);
    if (!hasSuccessStatus(reply)) throw objectChangedError(key);
    return this.#versionOf(request, reply);
  }

  async get(key: string, replyBytesMax: number): Promise<StoredObject | undefined> {
    const object = { key: this.prefix + key, replyBytesMax, accepts: isMissing };
    const request: StoreRequest = { ...object, method: "GET" };
    const reply = await this.client.send(request);
    if (!hasSuccessStatus(reply)) return undefined;
    return { bytes: reply.body, version: this.#versionOf(request, reply) };
  }

  async delete(key: string): Promise<void> {
    await this.client.send({ method: "DELETE", key: this.prefix + key, accepts: isMissing });
  }

  /** Sorts the result, since an account with a hierarchical namespace lists folder by folder. */
  override async list(prefix: string): Promise<readonly ObjectEntry[]> {
    return (await super.list(prefix)).toSorted((left, right) => (left.key < right.key ? -1 : 1));
  }

  protected async readPage({ query, token }: ListingPageRequest): Promise<ListingPage> {
    const { prefix, ...rest } = query;
    const request: StoreRequest = {
      method: "GET",
      key: "",
      query: {
        restype: "container",
        comp: "list",
        maxresults: `${KEYS_PER_LISTING_PAGE}`,
        ...rest,
        ...(prefix && { prefix }),
        ...(token && { marker: token }),
      },
      replyBytesMax: LISTING_PAGE_BYTES_MAX,
    };
    const xml = replyTextOf(await this.client.send(request));
    if (!isXmlRootClosed(xml, "EnumerationResults"))
      throw this.strangeReply(request, "whole list of blobs");
    const nameOf = (entry: string) => textOfElement(entry, "Name") ?? "";
    return {
      objects: contentsOfElements(xml, "Blob")
        // An account with a hierarchical namespace also lists its folders as blobs.
        .filter((blob) => textOfElement(blob, "ResourceType") !== "directory")
        .map((blob) => ({
          key: nameOf(blob),
          bytes: Number(textOfElement(blob, "Content-Length")),
        })),
      folders: contentsOfElements(xml, "BlobPrefix").map(nameOf),
      next: textOfElement(xml, "NextMarker"),
    };
  }

  #versionOf(request: StoreRequest, { headers }: StoreReply): string {
    if (headers.etag) return headers.etag;
    throw this.strangeReply(request, "ETag");
  }
}

function azureProtocol({
  endpoint,
  bucket,
  credentials,
}: BucketOptions & AzureAccess): StoreProtocol {
  const base = endpoint.pathname.replace(/\/$/, "");
  const tokens = "tokens" in credentials ? credentials.tokens : undefined;
  const signature = "signature" in credentials ? credentials.signature : {};
  return async (request, nowMs) => {
    const token = await tokens?.get();
    const sentMs = nowMs();
    const path = base + encodePath(`/${bucket}${request.key === "" ? "" : `/${request.key}`}`);
    const headers: Record<string, string> = {
      ...request.headers,
      "x-ms-date": new Date(sentMs).toUTCString(),
      "x-ms-version": API_VERSION,
      ...(token && { authorization: `Bearer ${token.value}` }),
    };
    if ("key" in credentials) {
      const text = textToSign({ ...request, headers }, `/${credentials.account}${path}`);
      const proof = createHmac("sha256", credentials.key).update(text).digest("base64");
      headers["authorization"] = `SharedKey ${credentials.account}:${proof}`;
    }
    const search = encodeQuery({ ...signature, ...request.query });
    return {
      path: search === "" ? path : `${path}?${search}`,
      headers,
      explain(reply) {
        const isStale = reply.status === 401 && token !== undefined;
        if (isStale) tokens?.forget(token);
        const isFar = Math.abs(Date.parse(reply.headers.date ?? "") - sentMs) > SKEW_MS_MAX;
        const isSkewed = isFar && codeOf(reply) === "AuthenticationFailed";
        return { ...failureOf(reply), isSkewed, isStale };
      },
    };
  };
}

function textToSign({ method, headers = {}, query = {} }: StoreRequest, resource: string): string {
  const linesOf = (values: Readonly<Record<string, string>>) =>
    Object.keys(values)
      .sort()
      .map((name) => `${name}:${values[name]}`);
  // A length of 0 is signed as an empty string.
  const usual = SIGNED_HEADERS.map((name) => (headers[name] === "0" ? "" : (headers[name] ?? "")));
  const own = linesOf(headers).filter((line) => line.startsWith("x-ms-"));
  return [method, ...usual, ...own, resource, ...linesOf(query)].join("\n");
}

function codeOf(reply: StoreReply): string {
  return String(
    reply.headers["x-ms-error-code"] ?? textOfElement(replyTextOf(reply), "Code") ?? "",
  );
}

function isMissing(reply: StoreReply): boolean {
  return codeOf(reply) === "BlobNotFound";
}

function failureOf(reply: StoreReply): StoreFailure {
  const code = codeOf(reply);
  // Keep only the first line of the message. The other lines have the id and the time of the
  // request.
  const [message] = (textOfElement(replyTextOf(reply), "Message") ?? "").split("\n");
  return {
    reason: formatFailureReason(`${reply.status} ${code} ${message}`, ADVICE.get(code)),
    isRetryable: RETRYABLE_STATUSES.has(reply.status),
  };
}
