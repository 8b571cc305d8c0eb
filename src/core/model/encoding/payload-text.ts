const decoder = new TextDecoder("utf-8");
/**
 * Matches the Unicode escapes that some JSON libraries write, except those of quotes, backslashes
 * and control characters.
 */
const ESCAPES = /\\\\|(?:\\u(?!00[01]|0022|005c)[0-9a-f]{4})+/gi;
// biome-ignore lint/suspicious/noControlCharactersInRegex: they are what it looks for
const NO_TEXT = /[\0-\x08\x0b\x0c\x0e-\x1f\ufffd]+/g;

/**
 * Converts a payload to the text that users would search for: `M\u00fcller` becomes `Müller`. For
 * binary data, such as protobuf, only the readable parts remain.
 */
export function toSearchableText(payload: Uint8Array): string {
  const text = decoder.decode(payload).replace(NO_TEXT, " ");
  if (!text.includes("\\u")) return text;
  const written = (found: string): string =>
    found === "\\\\" ? found : JSON.parse(`"${found.replaceAll("U", "u")}"`);
  return text.replace(ESCAPES, written).replace(/\p{Surrogate}/gu, " ");
}
