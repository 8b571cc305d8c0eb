/** Calls of handlers by others than the ports of the ingress, such as the console. */

import { HandlerCache } from "#calls/handler-cache";
import type { NamedCall } from "#calls/named-call";
import { ServerError } from "#errors";
import type { InvocationId } from "#model";
import type { SchemaView } from "#schema";
import { admitCall, type Entrance, prepareCall } from "./enter-call.ts";
import { inputTypeOf } from "./grpc/payload-form.ts";
import { findTraceParent, recordHeaders } from "./http/header-fields.ts";
import { handlerNotFound, IngressError, serviceNotFound } from "./ingress-error.ts";

/** A call that is durable. */
export interface SentCall {
  readonly invocationId: InvocationId;
  /** False: the idempotency key, or workflow, has this invocation already. */
  readonly isNew: boolean;
}

/** Sends a call, and does not wait for its end; rejects with `ServerError` if it is refused. */
export type SendCall = (call: NamedCall) => Promise<SentCall>;

/** What sending takes. */
export interface CallerOptions extends Entrance {
  schema(): SchemaView;
}

/** Sends calls under the same rules as the ports do. */
export function createCaller(options: CallerOptions): SendCall {
  const handlers = new HandlerCache(() => options.schema());
  return async (call) => {
    try {
      return await send(call, handlers, options);
    } catch (error) {
      if (!(error instanceof IngressError)) throw error;
      throw new ServerError(error.code, error.message, { cause: error });
    }
  };
}

async function send(
  call: NamedCall,
  handlers: HandlerCache,
  entrance: Entrance,
): Promise<SentCall> {
  const { service, payload } = call;
  const found = handlers.service(service);
  if (found === undefined) throw serviceNotFound(service);
  const entry = handlers.handler(found, call.handler);
  if (entry === undefined) throw handlerNotFound(service, call.handler);
  const admitted = admitCall({ ...call, entry }, entrance);
  const contentType = payload.length === 0 ? undefined : inputTypeOf(entry);
  const typed = contentType === undefined ? [] : ["content-type", contentType];
  const send = prepareCall(
    admitted,
    {
      ...call,
      mode: "send",
      contentType,
      headers: () => recordHeaders([...typed, ...call.headers.flat()], pathOf(call)),
      startMs: () => call.startMs,
      traceParent: findTraceParent(call.headers.flat()),
      caller: undefined,
    },
    entrance,
  );
  const reply = await send();
  if (reply.kind !== "submitted") throw new Error(`Unexpected reply to a call: ${reply.kind}`);
  return { invocationId: reply.invocationId, isNew: reply.status === "accepted" };
}

/** The path under which the same call comes over HTTP. */
function pathOf({ service, key, handler }: NamedCall): string {
  const parts = key === undefined ? [service, handler] : [service, key, handler];
  return `/${parts.map(encodeURIComponent).join("/")}/send`;
}
