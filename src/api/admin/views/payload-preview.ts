/** The first bytes of a payload, for display. */
export interface PayloadPreview {
  /** The text, or hexadecimal digits if the bytes are not valid UTF-8. */
  readonly text: string;
  readonly isText: boolean;
  readonly isWhole: boolean;
}

const decoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

/**
 * Returns the start of a payload as text, or as hexadecimal digits if it is not UTF-8.
 * @param bytesMax maximum bytes of the value that are shown
 */
export function payloadPreviewOf(value: Uint8Array, bytesMax: number): PayloadPreview {
  const isWhole = value.length <= bytesMax;
  const shown = isWhole ? value : value.subarray(0, endOfText(value, bytesMax));
  try {
    return { text: decoder.decode(shown), isText: true, isWhole };
  } catch {
    // In hexadecimal each byte takes two characters, so show half as many bytes.
    const first = value.subarray(0, Math.ceil(bytesMax / 2));
    const isAll = first.length === value.length;
    return { text: Buffer.from(first).toString("hex"), isText: false, isWhole: isAll };
  }
}

/** Returns the offset at which to cut UTF-8 text without splitting a character. */
function endOfText(value: Uint8Array, bytesMax: number): number {
  let end = bytesMax;
  // UTF-8 continuation bytes begin with the bits 10.
  while (end > 0 && bytesMax - end < 4 && ((value[end] as number) & 0xc0) === 0x80) end--;
  return end;
}
