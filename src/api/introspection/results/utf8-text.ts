const decoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

/** Decodes UTF-8; undefined when the bytes are something else, or absent. */
export function utf8OrAbsent(bytes: Uint8Array | undefined): string | undefined {
  try {
    return bytes && decoder.decode(bytes);
  } catch {
    // Not text: the column is null, and the bytes are in the one beside it.
    return undefined;
  }
}
