import { ServerError } from "#core/errors/index";

export function keyDestroyedError(scope?: string): ServerError {
  const whose = scope === undefined ? "The key of this data" : `The key of scope "${scope}"`;
  return new ServerError("KEY_DESTROYED", `${whose} was destroyed: nobody can read its data`);
}

/**
 * The error for a node that has not read the keys. They come with the metadata, which may briefly
 * have no leader.
 */
export function keysUnknownError(): ServerError {
  return new ServerError("KEYS_UNKNOWN", "This node has not read the keys of the cluster yet");
}

export function damagedDataError(): ServerError {
  const text = "Encrypted data is damaged, and cannot be read";
  return new ServerError("SEALED_DATA_DAMAGED", text);
}
