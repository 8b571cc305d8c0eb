/** Lists of objects, for handlers and for clients of the ingress. */
import { urlPath } from "#base/url-path";
import { JSON_SERDE } from "./streams.ts";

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
  /** By default, that of the handler. An empty text means the objects without a scope. */
  readonly scope?: string | undefined;
  /** Only handlers can ask for the objects of all scopes. */
  readonly all_scopes?: boolean | undefined;
  /** By field. A plain value stands for `eq`. */
  readonly where?: Readonly<Record<string, ListValue | ListCondition>> | undefined;
  /** A field or `key`, with `-` before it for a descending order. */
  readonly sort?: string | undefined;
  readonly limit?: number | undefined;
  /** From the page before. */
  readonly cursor?: string | null | undefined;
}

export interface ListPage<Values = Record<string, ListValue>> {
  readonly objects: { scope: string | null; key: string; values: Values }[];
  /** Null on the last page. A page before the last may be short, or even empty. */
  readonly cursor: string | null;
  /** The index is still being built. */
  readonly building: boolean;
  /** False if objects may be missing for that reason, or because their state is not JSON. */
  readonly complete: boolean;
  /** One such object, and the field of the condition that Stet could not check. */
  readonly unreadable?: { scope: string | null; key: string; field: string };
}

interface Serde<T> {
  serialize(value: T): Uint8Array;
  deserialize(bytes: Uint8Array): T;
}

/** The context of a handler, or the address of the ingress. */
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
 * A page of the objects of a service that has `stet.index`.
 *
 * @throws a terminal error in a handler, and elsewhere an Error with the HTTP `status`
 */
export async function listObjects<Values = Record<string, ListValue>>(
  from: ListSource,
  service: string,
  query: ListQuery = {},
): Promise<ListPage<Values>> {
  requireValues(query);
  if ("genericCall" in from) {
    const call = { service: "stet.objects", method: "list", parameter: { ...query, service } };
    const serdes = { inputSerde: JSON_SERDE, outputSerde: JSON_SERDE };
    return await from.genericCall<object, ListPage<Values>>({ ...call, ...serdes });
  }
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

/** JSON would drop such a filter, and the list would have more than was asked for. */
function requireValues({ where }: ListQuery): void {
  const [field] = Object.entries(where ?? {}).find(([, value]) => value === undefined) ?? [];
  if (field !== undefined) throw new TypeError(`The filter for ${field} is undefined`);
}
