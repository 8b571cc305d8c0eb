/** Serializes the calls of the real workloads for the load generator. */
import { type Call, Chat, documentCall, orderCall } from "#fixtures/real-work/calls";
import {
  jsonPayloads,
  largePayloads,
  type Payloads,
  RANDOM_PAYLOADS,
} from "#fixtures/real-work/payloads";
import { serialize } from "./http-client.ts";
import { CHATS, type NextRequest, type RealRequests } from "./jobs.ts";

const LARGE_PAYLOADS = largePayloads(1);

/** The inputs repeat only after more bytes than a codec looks back. */
const INPUTS = {
  order: { count: 2_000, create: orderCall },
  document: { count: 32, create: documentCall },
  "large-document": { count: 8, create: () => documentCall(LARGE_PAYLOADS) },
};

/** A source outlives its job, since the chats go on in the next round. */
const sources = new Map<string, () => NextRequest>();

export function nextRealRequestOf(requests: RealRequests): () => NextRequest {
  const key = JSON.stringify(requests);
  const source = sources.get(key) ?? createSource(requests);
  sources.set(key, source);
  return source;
}

function createSource({ workload, isIncompressible }: RealRequests): () => NextRequest {
  const payloads: Payloads<unknown> = isIncompressible ? RANDOM_PAYLOADS : jsonPayloads(1);
  if (workload === "chat") return createChatSource(payloads);
  const { count, create } = INPUTS[workload];
  const all = Array.from({ length: count }, () => requestOf(create(payloads), payloads));
  let sent = 0;
  return () => all[sent++ % count] as NextRequest;
}

/** The chat that has been idle longest goes next. A new chat replaces one whose call has failed. */
function createChatSource(payloads: Payloads<unknown>): () => NextRequest {
  let keys = 0;
  const open = () => new Chat(payloads, String(keys++));
  const idle = Array.from({ length: CHATS }, open);
  return () => {
    const chat = idle.shift() ?? open();
    return { ...requestOf(chat.nextCall(), payloads), onAnswered: () => idle.push(chat) };
  };
}

function requestOf({ path, body, findError }: Call, payloads: Payloads<unknown>): NextRequest {
  return { bytes: serialize(path, body, payloads.contentType), findError };
}
