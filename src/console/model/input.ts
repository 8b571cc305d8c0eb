/** Inputs of earlier runs, to be changed and sent again. */

/** Text for the form, or bytes that are sent as they are; neither: nothing is known. */
export interface Input {
  readonly text?: string | undefined;
  readonly bytes?: Uint8Array | undefined;
}

/** Browsers become slow with more than this in a field. */
const EDITED_BYTES_MAX = 1_000_000;
const PIECE_BYTES = 32_768;

/** Only JSON that a field can hold can be changed there. */
export function readInput(bytes: Uint8Array): Input {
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
