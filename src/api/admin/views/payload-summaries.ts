/**
 * Builds the payload summary that lists show for each invocation: its business fields, and previews
 * of its input and result. Runs on the partition that stores the payloads.
 */
import { setImmediate as nextTurn } from "node:timers/promises";
import { isJson, splitJsonArray, splitJsonObject } from "#base/json-text";
import type { BusinessField, PayloadSummary } from "#core/api-types/lists";
import { findMatchRanges, type TextPattern } from "#core/filter-words/index";
import {
  ABOUT_METADATA,
  decodeInput,
  type InvocationId,
  invocationIdFromBytes,
  invocationIdToBytes,
  type LabelledInputPath,
  parseAboutFields,
  toSearchableText,
} from "#core/model/index";
import {
  type ContractPath,
  canonicalProtoJsonValue,
  isImplicitDefault,
} from "#core/model/json/contract-path";
import type { InspectedPartition } from "#runtime/partition/index";
import type { SchemaSnapshot } from "#runtime/schema/index";
import type { InspectorContext } from "./invocation-view.ts";

export interface PayloadSummaryQuery {
  readonly ids: readonly InvocationId[];
  /**
   * The text patterns that the user searched for, in the input and in the result. The summary shows
   * the text around a match.
   */
  readonly searched: Readonly<Record<"input" | "result", readonly TextPattern[]>>;
}

export interface PayloadSummaries {
  readonly lines: Readonly<Record<InvocationId, PayloadSummary>>;
  /** Bytes of payloads that were read to build the summaries. */
  readonly readBytes: number;
}

type AboutSource = LabelledInputPath & { readonly contract?: ContractPath };

/** Business fields are extracted only from inputs up to this size. */
const PARSED_BYTES_MAX = 256 * 1024;
/**
 * After parsing an input larger than this, which takes milliseconds, the reader yields to the event
 * loop.
 */
export const QUICK_BYTES_MAX = 16 * 1024;
/**
 * A search for an excerpt covers this many bytes at the start of each payload, slightly more than
 * the SQL index covers.
 */
const TEXT_BYTES = 5 * 1024;
const PREVIEW_CHARACTERS = 200;
const VALUE_CHARACTERS = 80;
const CHARACTERS_BEFORE = 12;
/**
 * Matches a JSON field name shortly before a search hit, so that the excerpt around the hit can
 * begin with that name.
 */
const MEMBER = /"[\w -]{1,30}"\s*:\s*\[?"?[^"{,]{0,20}$/;
/**
 * Maximum bytes of payloads that one query reads. The remaining invocations are left for the next
 * query.
 */
const READ_BYTES_MAX = 4 * 1024 * 1024;
const EMPTY = new Uint8Array(0);

export async function readPayloadSummaries(
  partition: InspectedPartition,
  { ids, searched }: PayloadSummaryQuery,
  { schema }: InspectorContext,
): Promise<PayloadSummaries> {
  const lines: Record<InvocationId, PayloadSummary> = {};
  const tables = await partition.tables();
  let readBytes = 0;
  for await (const { id, status, input: entry } of tables.payloads(ids.map(invocationIdToBytes))) {
    const input = entry === undefined ? EMPTY : decodeInput(entry.body).payload;
    const ended = status.kind === "completed" ? status.result : undefined;
    const result = ended?.kind === "success" ? ended.value : EMPTY;
    const paths = businessFieldPathsOf(schema, status.metadata.target);
    lines[invocationIdFromBytes(id)] = summarisePayloads({ input, result }, paths, searched);
    readBytes += input.length + result.length;
    if (readBytes > READ_BYTES_MAX) break;
    if (paths.length > 0 && input.length > QUICK_BYTES_MAX) await nextTurn();
  }
  return { lines, readBytes };
}

/**
 * Returns the JSON paths of the input fields that lists show for a handler (its business fields),
 * followed by those of its service. Fields set by an operator replace those in the metadata.
 */
export function businessFieldPathsOf(
  schema: SchemaSnapshot,
  target: { readonly service: string; readonly handler: string },
): readonly AboutSource[] {
  const service = schema.latestRevision(target.service)?.service;
  const handler = service?.handlers.find(({ name }) => name === target.handler);
  const declared = [handler, service].map(
    (each) => each?.options.about ?? each?.metadata?.[ABOUT_METADATA] ?? "",
  );
  const { fields } = parseAboutFields(declared.join(","));
  const messages = schema.contracts && fields.length > 0 ? schema.messagesOf(target) : undefined;
  if (messages === undefined) return fields;
  return fields.map((field) => ({ ...field, contract: messages.input(field.path) }));
}

export function summarisePayloads(
  payloads: Readonly<Record<"input" | "result", Uint8Array>>,
  paths: readonly AboutSource[],
  searched: PayloadSummaryQuery["searched"],
): PayloadSummary {
  const texts = {
    input: toSearchableText(payloads.input.subarray(0, TEXT_BYTES)),
    result: toSearchableText(payloads.result.subarray(0, TEXT_BYTES)),
  };
  const around = (part: "input" | "result"): PayloadSummary["found"] => {
    const [start] = findMatchRanges(texts[part], searched[part])[0] ?? [];
    if (start === undefined) return null;
    const before = texts[part].slice(0, start);
    const from =
      before.search(MEMBER) >= 0 ? before.search(MEMBER) : Math.max(0, start - CHARACTERS_BEFORE);
    const text = cut(texts[part].slice(from), PREVIEW_CHARACTERS);
    return { in: part, text: from > 0 ? `…${text}` : text };
  };
  return {
    about: fieldsOf(payloads.input, paths),
    input: cut(texts.input, PREVIEW_CHARACTERS) || null,
    result: cut(texts.result, PREVIEW_CHARACTERS) || null,
    found: around("input") ?? around("result"),
  };
}

function fieldsOf(input: Uint8Array, paths: readonly AboutSource[]): readonly BusinessField[] {
  if (input.length > PARSED_BYTES_MAX) return [];
  return readBusinessFields(input, paths).map(({ name, value }) => {
    return { name, value: cut(value, VALUE_CHARACTERS) };
  });
}

/**
 * Extracts the business fields from a JSON input. Numbers keep their exact text, and missing fields
 * are left out.
 */
export function readBusinessFields(
  input: Uint8Array,
  paths: readonly AboutSource[],
): readonly BusinessField[] {
  if (paths.length === 0) return [];
  const json = Buffer.from(input.buffer, input.byteOffset, input.length).toString();
  if (!isJson(json)) return [];
  const fields = new Map<string, string>();
  const split = new Map<string, Parts>();
  const stepInto = (outer: string, step: ContractPath["steps"][number]): string => {
    const parts = split.get(outer) ?? partsOf(outer);
    split.set(outer, parts);
    const name = typeof step === "object" ? step.find((each) => parts.has(each)) : step;
    return name === undefined ? "" : (parts.get(name) ?? "");
  };
  for (const { name, path, contract } of paths) {
    const value = (contract?.steps ?? path).reduce<string>(stepInto, json.trim());
    if (value === "" || value === "null" || fields.has(name)) continue;
    const text: string = value.startsWith('"') ? JSON.parse(value) : value;
    const shown = contract?.field ? canonicalProtoJsonValue(contract.field, text) : text;
    if (contract?.field && isImplicitDefault(contract.field, shown)) continue;
    fields.set(name, shown);
  }
  return [...fields].map(([name, value]) => ({ name, value }));
}

/** The members of a JSON object by name, or the items of a JSON array by index. */
type Parts = ReadonlyMap<string | number, string>;

function partsOf(json: string): Parts {
  return json.startsWith("[")
    ? new Map(splitJsonArray(json).entries())
    : new Map(splitJsonObject(json));
}

function cut(text: string, length: number): string {
  const short = text
    .slice(0, 2 * length)
    .replace(/\s+/g, " ")
    .trim();
  const isWhole = short.length <= length && text.length <= 2 * length;
  return (isWhole ? short : `${short.slice(0, length)}…`).toWellFormed();
}
