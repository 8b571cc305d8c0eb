const decoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

/** Decodes UTF-8. Returns undefined if the bytes are absent or not valid UTF-8. */
export function tryDecodeUtf8(bytes: Uint8Array | undefined): string | undefined {
  try {
    return bytes && decoder.decode(bytes);
  } catch {
    // The bytes are not text. The text column is null, and the binary column beside it has the
    // bytes.
    return undefined;
  }
}
