/** Reads the complete inputs and results of several invocations, without reading their journals. */

import type { PayloadPage } from "#core/api-types/views";
import { decodeInput, type InvocationId, invocationIdToBytes } from "#core/model/index";
import type { InspectedPartition } from "#runtime/partition/index";

export interface PayloadsQuery {
  readonly ids: readonly InvocationId[];
  /**
   * Reading stops before the next invocation once the payloads read so far total this many bytes.
   */
  readonly bytesMax: number;
}

export interface PayloadsResponse extends PayloadPage {
  readonly bytes: number;
}

export async function readWholePayloads(
  partition: InspectedPartition,
  { ids, bytesMax }: PayloadsQuery,
): Promise<PayloadsResponse> {
  const tables = await partition.tables();
  const payloads: Record<string, PayloadPage["payloads"][string]> = {};
  let bytes = 0;
  const encode = (payload: Uint8Array | undefined) => {
    bytes += payload?.length ?? 0;
    return payload?.length ? Buffer.from(payload).toString("base64") : undefined;
  };
  for (const [at, id] of ids.entries()) {
    if (bytes >= bytesMax) return { payloads, left: ids.slice(at), bytes };
    for await (const { status, input: entry } of tables.payloads([invocationIdToBytes(id)])) {
      const ended = status.kind === "completed" ? status.result : undefined;
      const input = encode(entry && decodeInput(entry.body).payload);
      const result = encode(ended?.kind === "success" ? ended.value : undefined);
      payloads[id] = { ...(input && { input }), ...(result && { result }) };
    }
  }
  return { payloads, left: [], bytes };
}
