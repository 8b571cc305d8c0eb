/** Prepares the input of an earlier run, so that the user can edit and resend it. */

/**
 * Either text for the form, or bytes that are sent unchanged. If both are undefined, the input is
 * unknown.
 */
export interface EditableInput {
  readonly text?: string | undefined;
  readonly bytes?: Uint8Array | undefined;
}

/** Browsers become slow when a text field holds more than this. */
const EDITED_BYTES_MAX = 1_000_000;
const PIECE_BYTES = 32_768;

/**
 * Returns the input as editable text if it is JSON that fits in a text field, and as bytes
 * otherwise.
 */
export function toEditableInput(bytes: Uint8Array): EditableInput {
  if (bytes.length > EDITED_BYTES_MAX) return { bytes };
  try {
    const text = new TextDecoder("utf-8", { fatal: true }).decode(bytes);
    if (text !== "") JSON.parse(text);
    return { text };
  } catch {
    return { bytes };
  }
}

export function toBase64(bytes: Uint8Array): string {
  let letters = "";
  for (let at = 0; at < bytes.length; at += PIECE_BYTES) {
    letters += String.fromCharCode(...bytes.subarray(at, at + PIECE_BYTES));
  }
  return btoa(letters);
}
