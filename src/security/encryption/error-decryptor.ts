import type { Failure } from "#core/model/index";
import { ContentDecryptor } from "./decrypt-contents.ts";
import { Encryptor } from "./encryptor.ts";
import { KeyRing, type KeySecrets } from "./key-ring.ts";

/** Returns a function that decrypts error texts, for a separate thread that was given the keys. */
export function createFailureDecryptor(keys: KeySecrets): (failure: Failure) => Failure {
  const decryptor = new ContentDecryptor(new Encryptor(new KeyRing(keys, new Map()), true));
  return (failure) => decryptor.failure(failure);
}
