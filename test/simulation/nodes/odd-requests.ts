/** Requests as users write them, right and wrong: made from what a node says of its own API. */
import * as fc from "fast-check";
import { ANY_CHARACTER } from "#fixtures/any-character";
import type { HttpRequest } from "./sim-ports.ts";

/** A part of an OpenAPI document. */
export interface ApiDocument {
  readonly paths: Readonly<Record<string, Readonly<Record<string, ApiOperation>>>>;
}

interface ApiOperation {
  readonly parameters?: readonly {
    readonly name?: string;
    readonly in?: string;
    readonly schema?: Schema;
  }[];
  readonly requestBody?: {
    readonly content: Readonly<Record<string, { readonly schema?: Schema }>>;
  };
}

type Schema = Readonly<Record<string, unknown>>;

/** Nested deeper than any body has to be. */
const DEEP = "[".repeat(3_000) + "]".repeat(3_000);
const ODD_TEXTS = [
  ...["", " ", "..", "/", "%", "%zz", "*", "a/b", "a,b", "'", '"', "\\", "\0", "\r\n", "\ud800"],
  ...["__proto__", "constructor", "null", "true", "-1", "1e999", "9".repeat(40), "x".repeat(9_000)],
  ...["inv_1", "dp_1", "sign_1", "P9999999Y", "1h", "0s", "* * * * *", "1970-01-01T00:00:00Z"],
  ...["keep", "latest", "http://", "http://[", "ftp://a", "grpc://a", "unfinished", "error:'"],
];
/** This is made once, since fast-check builds a table of all code points for it. */
const ANY_TEXT = fc.string({ unit: ANY_CHARACTER, maxLength: 12 });
const ANY_JSON = fc.jsonValue({ maxDepth: 2 });
const ODD_HEADERS = {
  accept: ["*/*", "application/json", "text/event-stream", "x", ""],
  "accept-encoding": ["gzip", "gzip;q=0", "br"],
  "content-type": ["text/plain", "application/json; charset=x", "application/octet-stream", ""],
  "idempotency-key": ["k", "", "é", "x".repeat(9_000)],
  "last-event-id": ["0", "x", "-1"],
  traceparent: ["00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01", "00", ""],
  "x-restate-limit-key": ["a", "a/b", "a/b/c", "/", ""],
} as const;

/** Bodies that a node takes, of which some members are changed. */
const GOOD_BODIES: Readonly<Record<string, Readonly<Record<string, unknown>>>> = {
  "/stet/schedules": { name: "k", call: "Jobs/run", every: "1h" },
  "/stet/schedules/{name}": { call: "Desk/k/run", cron: "0 3 * * *", zone: "Asia/Kolkata" },
  "/stet/schedules/{name}/backfill": { from: "2026-01-01T00:00:00Z", to: "2026-01-02T00:00:00Z" },
  "/stet/rule-sets/{set}": { rules: [{ pattern: "odd/*", rates: ["500/1m"], weight: 2 }] },
  "/stet/limits/give-back": { level: "odd/k", amount: "5tokens" },
  "/stet/schedule-sets/{set}": { schedules: [{ name: "k", call: "Jobs/run", every: "1h" }] },
  "/services/{service}/state": { object_key: "k", new_state: { a: "1" } },
};

/**
 * Requests to every route of a document.
 *
 * @param known texts that mean something to the node, such as names and ids
 */
export function requestsOf(
  port: HttpRequest["port"],
  { paths }: ApiDocument,
  known: readonly string[],
): fc.Arbitrary<HttpRequest> {
  const texts = textsOf(known);
  const routes = Object.entries(paths).flatMap(([path, operations]) =>
    Object.entries(operations).map(([method, operation]) => ({ path, method, operation })),
  );
  const byRoute = routes.map(({ path, method, operation }) =>
    fc
      .record({
        path: pathOf(path, texts),
        query: queryOf(operation, texts),
        headers: headersOf(),
        body: bodyOf(operation, texts, GOOD_BODIES[path]),
        method: fc.oneof(
          { weight: 20, arbitrary: fc.constant(method.toUpperCase()) },
          { weight: 1, arbitrary: fc.constantFrom("GET", "HEAD", "PUT", "DELETE", "OPTIONS", "X") },
        ),
      })
      .map(({ query, ...request }) => ({ ...request, port, path: `${request.path}${query}` })),
  );
  return fc.constantFrom(...byRoute).chain((requests) => requests);
}

function textsOf(known: readonly string[]): fc.Arbitrary<string> {
  return fc.oneof(
    { weight: 6, arbitrary: fc.constantFrom(...known) },
    { weight: 2, arbitrary: fc.constantFrom(...ODD_TEXTS) },
    { weight: 1, arbitrary: ANY_TEXT },
  );
}

function pathOf(pattern: string, texts: fc.Arbitrary<string>): fc.Arbitrary<string> {
  const segments = pattern.split("/").map((segment) => {
    if (!segment.startsWith("{")) return fc.constant(segment);
    return fc.oneof(
      { weight: 8, arbitrary: texts.map((text) => encodeURIComponent(text.toWellFormed())) },
      { weight: 1, arbitrary: fc.constantFrom("%", "%ff", "%00", ";", "a//b", "") },
    );
  });
  return fc.tuple(...segments).map((parts) => parts.join("/"));
}

function queryOf({ parameters = [] }: ApiOperation, texts: fc.Arbitrary<string>) {
  const names = parameters.filter((parameter) => parameter.in === "query");
  const given = names.map(({ name = "", schema = {} }) =>
    fc.option(fc.oneof(anyOfSchema(schema, texts).map(String), texts)).map((value) => {
      return value === null ? [] : [`${name}=${encodeURIComponent(value.toWellFormed())}`];
    }),
  );
  return fc.tuple(...given).map((pairs) => {
    const text = pairs.flat().join("&");
    return text === "" ? "" : `?${text}`;
  });
}

function headersOf(): fc.Arbitrary<Readonly<Record<string, string>>> {
  const names = Object.keys(ODD_HEADERS) as (keyof typeof ODD_HEADERS)[];
  const chosen = names.map((name) =>
    fc.option(fc.constantFrom(...ODD_HEADERS[name]), { freq: 6 }).map((value) => [name, value]),
  );
  const json = { "content-type": "application/json" };
  // `option` gives its value in five of six cases: here it is the exception.
  return fc.tuple(...chosen, fc.nat(3)).map((pairs) => {
    const isPlain = pairs.pop() !== 0;
    const odd = pairs.filter((pair) => Array.isArray(pair) && pair[1] !== null);
    return isPlain ? json : { ...json, ...Object.fromEntries(odd as [string, string][]) };
  });
}

function bodyOf(
  { requestBody }: ApiOperation,
  texts: fc.Arbitrary<string>,
  good: Readonly<Record<string, unknown>> = {},
): fc.Arbitrary<Uint8Array | undefined> {
  if (requestBody === undefined) return fc.constant(undefined);
  const schema = Object.values(requestBody.content)[0]?.schema ?? {};
  const some = fc.tuple(anyOfSchema(schema, texts), fc.array(fc.nat(20), { maxLength: 2 }));
  const changed = some.map(([value, chosen]) => {
    const members = Object.entries(value ?? {}).filter((_, index) => chosen.includes(index));
    return { ...good, ...Object.fromEntries(members) };
  });
  const json = fc
    .oneof(anyOfSchema(schema, texts), changed)
    .map((value) => JSON.stringify(value) ?? "");
  const cut = fc.tuple(json, fc.nat(200)).map(([text, length]) => text.slice(0, length));
  return fc
    .oneof(
      { weight: 8, arbitrary: json },
      { weight: 1, arbitrary: cut },
      { weight: 1, arbitrary: fc.constantFrom("", "null", "{", DEEP, '{"a":1}{', "\ufeff{}") },
    )
    .map((text) => Buffer.from(text))
    .chain((bytes) =>
      fc.nat(30).map((odd) => (odd === 0 ? Buffer.concat([bytes, Buffer.from([0xff])]) : bytes)),
    );
}

/** Mostly gives values that fit the schema, and sometimes one of another type. */
function anyOfSchema(schema: Schema, texts: fc.Arbitrary<string>): fc.Arbitrary<unknown> {
  const odd = fc.oneof(
    texts,
    fc.constantFrom(null, true, 0, -1, 0.5, 1e300, [], {}, [null], { a: 1 }),
    ANY_JSON,
  );
  return fc.oneof(
    { weight: 12, arbitrary: fittingOf(schema, texts) },
    { weight: 1, arbitrary: odd },
  );
}

function fittingOf(schema: Schema, texts: fc.Arbitrary<string>): fc.Arbitrary<unknown> {
  const { enum: words, const: word, anyOf, oneOf, items, type } = schema;
  if (word !== undefined) return fc.constant(word);
  if (Array.isArray(words)) return fc.constantFrom(...words);
  const kinds = (anyOf ?? oneOf) as readonly Schema[] | undefined;
  if (kinds !== undefined) return fc.oneof(...kinds.map((kind) => anyOfSchema(kind, texts)));
  switch (Array.isArray(type) ? type[0] : type) {
    case "string":
      return texts;
    case "integer":
    case "number":
      return fc.oneof(fc.nat(20), fc.constantFrom(-1, 2 ** 31, 2 ** 53, 0.5));
    case "boolean":
      return fc.boolean();
    case "array":
      return fc.array(anyOfSchema((items ?? {}) as Schema, texts), { maxLength: 4 });
    case "object":
      return objectOf(schema, texts);
    default:
      return ANY_JSON;
  }
}

function objectOf(schema: Schema, texts: fc.Arbitrary<string>): fc.Arbitrary<unknown> {
  const { properties = {}, required = [], additionalProperties } = schema;
  const members = Object.entries(properties as Readonly<Record<string, Schema>>).map(
    ([name, member]) => {
      const value = anyOfSchema(member, texts);
      const isNeeded = (required as readonly string[]).includes(name);
      const given = isNeeded ? fc.option(value, { freq: 20 }) : fc.option(value, { freq: 1 });
      return given.map((chosen) => (chosen === null ? [] : [[name, chosen] as const]));
    },
  );
  const more =
    typeof additionalProperties === "object" && additionalProperties !== null
      ? fc.dictionary(texts, anyOfSchema(additionalProperties as Schema, texts), { maxKeys: 3 })
      : fc.constant({});
  return fc
    .tuple(fc.tuple(...members), more)
    .map(([pairs, others]) => ({ ...others, ...Object.fromEntries(pairs.flat()) }));
}
