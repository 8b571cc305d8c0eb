/** Lists of objects, for handlers and for clients of the ingress. */
import { urlPath } from "#base/url-path";
import { JSON_SERDES } from "./json-serde.ts";

export type ListValue = string | number | boolean | null;

export interface ListCondition {
  readonly eq?: ListValue;
  readonly gt?: string | number;
  readonly gte?: string | number;
  readonly lt?: string | number;
  readonly lte?: string | number;
  readonly prefix?: string;
}

export interface ListQuery {
  /** Defaults to the handler's scope. An empty string selects the objects without a scope. */
  readonly scope?: string | undefined;
  /** Lists the objects of all scopes. Only handlers may set this. */
  readonly all_scopes?: boolean | undefined;
  /** Conditions by field name. A plain value is short for `eq`. */
  readonly where?: Readonly<Record<string, ListValue | ListCondition>> | undefined;
  /** The field to sort by, or `key`. Prefix it with `-` for descending order. */
  readonly sort?: string | undefined;
  readonly limit?: number | undefined;
  /** The `cursor` of the previous page. */
  readonly cursor?: string | null | undefined;
}

export interface ListPage<Values = Record<string, ListValue>> {
  readonly objects: { scope: string | null; key: string; values: Values }[];
  /**
   * The cursor of the next page, or null on the last page. Earlier pages may be short, or even
   * empty.
   */
  readonly cursor: string | null;
  /** The index is still being built. */
  readonly building: boolean;
  /**
   * False if objects may be missing, because the index is being built or their state is not JSON.
   */
  readonly complete: boolean;
  /**
   * An example of an object whose state is not JSON, and the field whose condition Stet could not
   * check.
   */
  readonly unreadable?: { scope: string | null; key: string; field: string };
}

interface Serde<T> {
  serialize(value: T): Uint8Array;
  deserialize(bytes: Uint8Array): T;
}

/** The route by which objects are listed: a handler's context, or the address of the ingress. */
export type ListSource =
  | {
      genericCall<Input, Output>(call: {
        service: string;
        method: string;
        parameter: Input;
        inputSerde: Serde<Input>;
        outputSerde: Serde<Output>;
      }): Promise<Output>;
    }
  | { readonly url: string; readonly headers?: Readonly<Record<string, string>> };

/**
 * Returns a page of the objects of a service that has `stet.index`.
 *
 * @throws a terminal error in a handler, and elsewhere an Error with the HTTP `status`
 */
export async function listObjects<Values = Record<string, ListValue>>(
  from: ListSource,
  service: string,
  query: ListQuery = {},
): Promise<ListPage<Values>> {
  if ("genericCall" in from) {
    return await from.genericCall<object, ListPage<Values>>(listCall(service, query));
  }
  requireValues(query);
  const { scope, ...rest } = query;
  const path = scope
    ? urlPath`/stet.objects/@${scope}/${service}`
    : urlPath`/stet.objects/${service}`;
  const response = await fetch(from.url.replace(/\/+$/, "") + path, {
    method: "POST",
    headers: { ...from.headers, "content-type": "application/json" },
    body: JSON.stringify(rest),
  });
  if (response.ok) return (await response.json()) as ListPage<Values>;
  const error = new Error(`The objects of ${service} cannot be listed: ${await response.text()}`);
  throw Object.assign(error, { status: response.status });
}

/** Describes a call of the built-in service `stet.objects`, for the SDK's `genericCall`. */
export function listCall(service: string, query: ListQuery) {
  requireValues(query);
  const parameter = { ...query, service };
  return { service: "stet.objects", method: "list", parameter, ...JSON_SERDES };
}

/**
 * Rejects undefined filters. JSON would drop them, and the list would have more objects than
 * intended.
 */
function requireValues({ where }: ListQuery): void {
  const [field] = Object.entries(where ?? {}).find(([, value]) => value === undefined) ?? [];
  if (field !== undefined) throw new TypeError(`The filter for ${field} is undefined`);
}
