import type { Failure } from "#core/model/index";
import { KeyRing, type KeySecrets } from "./key-ring.ts";
import { ContentOpener } from "./open-contents.ts";
import { Sealer } from "./sealer.ts";

/** Opens texts of errors in a thread of its own, which is told the keys. */
export function errorOpener(keys: KeySecrets): (failure: Failure) => Failure {
  const opener = new ContentOpener(new Sealer(new KeyRing(keys, new Map()), true));
  return (failure) => opener.failure(failure);
}
