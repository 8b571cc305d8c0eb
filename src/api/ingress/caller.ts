/** Sends calls that do not arrive through the ingress ports, such as calls from the console. */

import { encodePathSegment } from "#base/url-path";
import { ServerError } from "#core/errors/index";
import type { InvocationId } from "#core/model/index";
import { HandlerCache, type HandlerEntry } from "#runtime/calls/handler-cache";
import type { NamedCall, PayloadRules } from "#runtime/calls/named-call";
import type { SchemaView } from "#runtime/schema/index";
import {
  admitCall,
  type CallEntryContext,
  prepareCall,
  requireSubmitted,
} from "#runtime/submit/enter-call";
import { buildHandlerHeaders, findHeader, findTraceParent } from "#runtime/submit/header-fields";
import { handlerNotFound, IngressError, serviceNotFound } from "#runtime/submit/ingress-error";
import { validateInput } from "#runtime/submit/input-rules";
import type { Identity } from "#security/auth/identity";
import type { FindProviderToken } from "#security/auth/without-credentials";
import { inputContentTypeOf } from "./grpc/payload-form.ts";

/** A call that has been stored durably. */
export interface SentCall {
  readonly invocationId: InvocationId;
  /** False if an invocation already exists for the idempotency key or workflow. */
  readonly isNew: boolean;
}

/**
 * Sends a call without waiting for its result. Rejects with `ServerError` if the call is refused.
 * @param sender the secret with which the sender authenticated, and the access restrictions of its
 *   token
 */
export type SendCall = (
  call: NamedCall,
  sender?: Pick<Identity, "secret" | "limits">,
) => Promise<SentCall>;

export interface CallSenderOptions extends CallEntryContext {
  readonly requestBytesMax: number;
  /**
   * Looks up a token that the identity provider has issued. Undefined on nodes without an identity
   * provider.
   */
  readonly findProviderToken?: FindProviderToken | undefined;
  schema(): SchemaView;
}

/**
 * Creates the functions with which the admin API sends calls and checks payloads, under the same
 * rules as the ingress.
 */
export function createCallSender(options: CallSenderOptions): {
  readonly sendCall: SendCall;
  readonly payloadRules: PayloadRules;
} {
  const handlers = new HandlerCache(() => options.schema());
  const checkSize = ({ length }: Uint8Array): void => {
    if (length <= options.requestBytesMax) return;
    const limit = `${options.requestBytesMax}, which is ingress.request-size-limit`;
    throw new ServerError("PAYLOAD_TOO_LARGE", `It has ${length} bytes; the limit is ${limit}`);
  };
  const checkInput: PayloadRules["checkInput"] = (call, givenType) => {
    checkSize(call.payload);
    try {
      const entry = findEntry(call, handlers);
      const contentType = givenType ?? contentTypeOf(call.payload, entry);
      const bodyIsEmpty = call.payload.length === 0;
      validateInput(entry.resolved.inputRules, { contentType, bodyIsEmpty });
      return contentType;
    } catch (error) {
      return refuse(error);
    }
  };
  const sendCall: SendCall = async (call, { secret, limits } = {}) => {
    checkSize(call.payload);
    return send({ call, accepted: secret }, handlers, { ...options, limits }).catch(refuse);
  };
  return { sendCall, payloadRules: { checkSize, checkInput } };
}

function refuse(error: unknown): never {
  if (!(error instanceof IngressError)) throw error;
  const seconds = findHeader(error.headers, "retry-after");
  const details = seconds === undefined ? {} : { retryAfterSeconds: Number(seconds) };
  throw new ServerError(error.code, error.message, { cause: error, details });
}

function findEntry(
  { service, handler }: Pick<NamedCall, "service" | "handler">,
  handlers: HandlerCache,
): HandlerEntry {
  const found = handlers.service(service);
  if (found === undefined) throw serviceNotFound(service);
  const entry = handlers.handler(found, handler);
  if (entry === undefined) throw handlerNotFound(service, handler);
  return entry;
}

function contentTypeOf(payload: Uint8Array, entry: HandlerEntry): string | undefined {
  return payload.length === 0 ? undefined : inputContentTypeOf(entry);
}

async function send(
  { call, accepted }: { readonly call: NamedCall; readonly accepted: Identity["secret"] },
  handlers: HandlerCache,
  entrance: CallSenderOptions,
): Promise<SentCall> {
  const credentials = { accepted, findProviderToken: entrance.findProviderToken };
  const entry = findEntry(call, handlers);
  const admitted = admitCall({ ...call, entry }, entrance);
  const givenType = findHeader(call.headers.flat(), "content-type");
  const contentType = givenType ?? contentTypeOf(call.payload, entry);
  const typed = contentType === undefined ? [] : ["content-type", contentType];
  const send = prepareCall(
    admitted,
    {
      ...call,
      wayIn: "admin",
      mode: "send",
      contentType,
      headers: () =>
        buildHandlerHeaders([...typed, ...call.headers.flat()], pathOf(call), credentials),
      startMs: () => call.startMs,
      traceParent: findTraceParent(call.headers.flat()),
      caller: undefined,
    },
    entrance,
  );
  // Keep `TOO_MANY_REQUESTS` as the error code of this route, since existing clients depend on it.
  const reply = requireSubmitted(await send(), "TOO_MANY_REQUESTS");
  return { invocationId: reply.invocationId, isNew: reply.status === "accepted" };
}

/** Returns the HTTP path of the equivalent call at the ingress. */
function pathOf({ service, key, handler }: NamedCall): string {
  const parts = key === undefined ? [service, handler] : [service, key, handler];
  return `/${parts.map(encodePathSegment).join("/")}/send`;
}
