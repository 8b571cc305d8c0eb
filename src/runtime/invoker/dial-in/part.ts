/** What travels between a node and handlers that have dialled in: one request and its response. */
import { messageOf } from "#core/messages/message";

interface Header {
  readonly name: string;
  readonly value: string;
}

/** The head of a request or response. */
export interface PartHead {
  readonly method?: string;
  readonly path?: string;
  readonly status?: number;
  readonly headers?: readonly Header[];
}

/**
 * Bytes of a response that go in one request. nginx, unless it is told otherwise, lets 1 MiB
 * through, with all that frames them.
 */
export const REQUEST_BYTES_MAX = 768 * 1024;

/**
 * With this header, a node asks for a head with the status `RECEIVED` when the handlers have the
 * request, before the head of their response. Earlier builds neither ask nor answer.
 */
export const RECEIPT_HEADER = "stet-wants-receipt";
export const RECEIVED = 100;

/** A message of either direction: the head comes first, then bytes, then the end. */
export interface Part {
  readonly head?: PartHead;
  readonly data?: Uint8Array;
  readonly isEnd?: boolean;
  /** Number of the request that has the next piece of the body. */
  readonly piece?: number;
}

export const partMessage = messageOf<Part>("stet.deployment.v1.Part");

/** Headers as messages have them. */
export function toHeaders(pairs: Iterable<readonly [string, string]>): Header[] {
  return Array.from(pairs, ([name, value]) => ({ name, value }));
}

/** Headers as HTTP has them. */
export function fromHeaders({ headers = [] }: PartHead): [string, string][] {
  return headers.map(({ name, value }) => [name, value]);
}
