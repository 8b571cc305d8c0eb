/**
 * Parses the steps that use built-in services. Clients get only the beginning of each payload, so
 * they could not do it themselves. A payload that does not have the expected form gives no view.
 */

import type { AmountsView, BuiltInStepView, LinkView } from "#core/api-types/built-in-steps";
import type { Step } from "#core/journal/index";
import { LIMITS_SERVICE, LINKS_SERVICE, STREAMS_SERVICE } from "#core/model/index";
import { payloadPreviewOf } from "./payload-preview.ts";

type Members = Readonly<Record<string, unknown>>;

/** No valid call that this file parses has a longer input or result. */
const PAYLOAD_BYTES_MAX = 8 * 1024;
/** The id of a draft is looked for in this many bytes at the end of a step's result. */
const DRAFT_BYTES = 80;
const DRAFT = /(?:, ?)?"draft": ?"(\d{1,16})"/;
/** The libraries record `{"result": …, "draft": …, "messages": …}` for a streamed step. */
const RESULT_START = /^\{"result": ?/;
const CLOSING_BRACE = 0x7d;
const decoder = new TextDecoder();

/** Returns the view of a step's input, if the step calls a built-in service. */
export function builtInViewOf({ called, input }: Step): BuiltInStepView | undefined {
  const { service, handler } = called?.target ?? {};
  if (service === LIMITS_SERVICE) {
    const { limit, cost, permit, used } = membersOf(parse(input));
    if (handler === "acquire" && typeof limit === "string") {
      return { is: "acquire", limit, cost: amountsOf(cost), permit: null };
    }
    const isRelease = handler === "release" && typeof permit === "string";
    return isRelease ? { is: "release", permit, used: amountsOf(used) } : undefined;
  }
  if (service === STREAMS_SERVICE && handler === "commit") {
    const { draft, messages } = membersOf(parse(input));
    if (typeof draft !== "string") return undefined;
    return { is: "commit", draft, messages: typeof messages === "number" ? messages : null };
  }
  const isLink = service === LINKS_SERVICE && (handler === "resolve" || handler === "reject");
  return isLink ? linkViewOf(handler, membersOf(parse(input))) : undefined;
}

/** Adds a step's result to the view of its input. */
export function withBuiltInResult(
  view: BuiltInStepView | undefined,
  { kind, result }: Step,
  previewBytes: number,
): BuiltInStepView | undefined {
  if (result === undefined) return view;
  if (view?.is === "acquire") return { ...view, permit: textOf(parse(result)) };
  if (view?.is === "link") {
    return { ...view, expires_at: textOf(membersOf(parse(result))["expires_at"]) };
  }
  if (kind !== "run" || result.at(-1) !== CLOSING_BRACE) return view;
  return draftViewOf(result, previewBytes);
}

/** Reads only both ends of the result, which may have megabytes. */
function draftViewOf(recorded: Uint8Array, previewBytes: number): BuiltInStepView | undefined {
  const end = Buffer.from(recorded.subarray(-DRAFT_BYTES)).toString("latin1");
  const found = DRAFT.exec(end);
  if (found === null) return undefined;
  const { 1: draft = "", index } = found;
  const [start] = RESULT_START.exec(decoder.decode(recorded.subarray(0, DRAFT_BYTES))) ?? [];
  const value = start && recorded.subarray(start.length, index - end.length);
  return { is: "draft", draft, result: value ? payloadPreviewOf(value, previewBytes).text : null };
}

function linkViewOf(action: LinkView["action"], members: Members): LinkView | undefined {
  const { awakeable, workflow, key, scope, promise: name, value, reason } = members;
  const isPromise =
    typeof workflow === "string" && typeof key === "string" && typeof name === "string";
  if (!isPromise && typeof awakeable !== "string") return undefined;
  return {
    is: "link",
    action,
    awakeable: textOf(awakeable),
    promise: isPromise ? { workflow, key, scope: textOf(scope), name } : null,
    title: textOf(members["title"]),
    button: textOf(members["button"]),
    answer: action === "reject" ? textOf(reason) : stringify(value ?? null),
    from_body: members["from_body"] === true,
    expires_at: null,
  };
}

function parse(payload: Uint8Array | undefined): unknown {
  if (payload === undefined || payload.length > PAYLOAD_BYTES_MAX) return undefined;
  try {
    return JSON.parse(decoder.decode(payload));
  } catch {
    return undefined;
  }
}

/** Returns null for a value that is nested too deeply to print. */
function stringify(value: unknown): string | null {
  try {
    return JSON.stringify(value);
  } catch {
    return null;
  }
}

function membersOf(value: unknown): Members {
  return typeof value === "object" && value !== null ? (value as Members) : {};
}

function textOf(value: unknown): string | null {
  return typeof value === "string" ? value : null;
}

function amountsOf(value: unknown): AmountsView {
  const amounts = Object.entries(membersOf(value));
  return Object.fromEntries(
    amounts.filter((entry): entry is [string, number] => typeof entry[1] === "number"),
  );
}
