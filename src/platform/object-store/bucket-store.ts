import { ServerError } from "#core/errors/index";
import {
  escapeUrlPath,
  LISTED_OBJECTS_MAX,
  type ObjectEntry,
  type ObjectStore,
  type PutOptions,
  type StoredObject,
} from "./object-store.ts";
import {
  StoreClient,
  type StoreClientOptions,
  type StoreProtocol,
  type StoreRequest,
} from "./store-client.ts";

export interface BucketOptions extends StoreClientOptions {
  /** The bucket, or the container at Azure. */
  readonly bucket: string;
  /** The prefix of all keys: empty, or `a/b` without leading or trailing slashes. */
  readonly prefix: string;
}

/** Selects a page of a listing. S3, Google and Azure take similar parameters. */
export interface ListingPageRequest {
  readonly query: { readonly prefix: string; readonly delimiter?: "/" };
  /** The `next` token of the previous page. */
  readonly token: string | undefined;
}

/** A page of a listing. Its keys include the store's prefix. */
export interface ListingPage {
  readonly objects: readonly ObjectEntry[];
  /** Folder paths, each with a trailing slash. */
  readonly folders: readonly string[];
  readonly next: string | undefined;
}

export const KEYS_PER_LISTING_PAGE = 1_000;
/** The size limit of a listing response. Each key has up to 1,024 bytes. */
export const LISTING_PAGE_BYTES_MAX = 8 * 1024 * 1024;
/**
 * The most pages in one listing. Pages may be empty, so the limit on objects alone would not end
 * every listing.
 */
const PAGES_MAX = 20_000;

/**
 * The base class of the S3, Google and Azure stores. Each object is written in one atomic request,
 * whose checksum the service verifies. Callers split large data into parts.
 */
export abstract class BucketStore implements ObjectStore {
  readonly location: string;
  protected readonly client: StoreClient;
  /** The prefix of all keys: empty, or ending with a slash. */
  protected readonly prefix: string;

  constructor(options: BucketOptions, protocol: StoreProtocol) {
    this.client = new StoreClient(options, protocol);
    this.prefix = options.prefix === "" ? "" : `${options.prefix}/`;
    this.location = `${options.root}/${escapeUrlPath(options.prefix)}`;
  }

  abstract put(key: string, bytes: Uint8Array, options?: PutOptions): Promise<string>;
  abstract get(key: string, bytesMax: number): Promise<StoredObject | undefined>;
  abstract delete(key: string): Promise<void>;
  protected abstract readPage(request: ListingPageRequest): Promise<ListingPage>;

  async list(prefix: string): Promise<readonly ObjectEntry[]> {
    const objects = await this.#readAll({ prefix: this.prefix + prefix }, (page) => page.objects);
    return objects.map(({ key, bytes }) => ({ key: key.slice(this.prefix.length), bytes }));
  }

  async listFolders(folder: string): Promise<readonly string[]> {
    const prefix = `${this.prefix}${folder}/`;
    const paths = await this.#readAll({ prefix, delimiter: "/" }, (page) => page.folders);
    return paths.map((path) => path.slice(prefix.length).replace(/\/$/, ""));
  }

  close(): void {
    this.client.close();
  }

  /**
   * Returns the error for a successful response that is not from this service, such as a proxy's
   * page.
   */
  protected strangeReply(request: StoreRequest, lacks: string): ServerError {
    const reason = `the answer has no ${lacks}. Check the endpoint, and any proxy before it`;
    return this.client.errorOf(request, { reason, isRetryable: false });
  }

  async #readAll<T>(
    query: ListingPageRequest["query"],
    pick: (page: ListingPage) => readonly T[],
  ): Promise<T[]> {
    const found: T[] = [];
    let token: string | undefined;
    for (let pages = 0; pages < PAGES_MAX && found.length <= LISTED_OBJECTS_MAX; pages++) {
      const page = await this.readPage({ query, token });
      for (const each of pick(page)) found.push(each);
      token = page.next;
      if (!token && found.length <= LISTED_OBJECTS_MAX) return found;
    }
    const key = query.prefix.slice(this.prefix.length);
    const message =
      `More than ${LISTED_OBJECTS_MAX} objects or ${PAGES_MAX} pages ` +
      `in ${this.location}/${key}`;
    throw new ServerError("OBJECT_STORE_REFUSED", message, {
      details: { location: this.location, key },
    });
  }
}
