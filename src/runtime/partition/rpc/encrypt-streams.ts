import type { AddressedStreamWrite } from "#core/model/index";
import type { Encryption } from "#security/encryption/index";
import type { PartitionRequest } from "../client.ts";

type Batch = Extract<PartitionRequest, { readonly kind: "write-streams" }>;

/**
 * Encrypts a batch of stream writes. A write to a scope whose key is destroyed is refused, and the
 * rest of the batch proceeds.
 */
export function encryptStreamWrites(batch: Batch, encryption: Encryption): Batch {
  const encrypt = ({
    address: { scope },
    write,
  }: AddressedStreamWrite): AddressedStreamWrite["write"] => {
    const problem = write.kind === "delete" ? undefined : encryption.problemOf(scope);
    if (problem !== undefined) {
      return { kind: "refuse", code: problem.code, message: problem.message };
    }
    if (!("messages" in write) || write.messages === undefined) return write;
    return { ...write, messages: encryption.for(scope).messages(write.messages) };
  };
  return { ...batch, writes: batch.writes.map((each) => ({ ...each, write: encrypt(each) })) };
}
