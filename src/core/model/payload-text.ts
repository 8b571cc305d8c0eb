const decoder = new TextDecoder("utf-8");
/** Characters that some JSON libraries write by number; not quotes, backslashes or controls. */
const ESCAPES = /\\\\|(?:\\u(?!00[01]|0022|005c)[0-9a-f]{4})+/gi;
// biome-ignore lint/suspicious/noControlCharactersInRegex: they are what it looks for
const NO_TEXT = /[\0-\x08\x0b\x0c\x0e-\x1f\ufffd]+/g;

/**
 * A payload as people would search it: `M\u00fcller` is `Müller`, and of bytes that are no text,
 * such as protobuf, the readable parts are left.
 */
export function searchedText(payload: Uint8Array): string {
  const text = decoder.decode(payload).replace(NO_TEXT, " ");
  if (!text.includes("\\u")) return text;
  const written = (found: string): string =>
    found === "\\\\" ? found : JSON.parse(`"${found.replaceAll("U", "u")}"`);
  return text.replace(ESCAPES, written).replace(/\p{Surrogate}/gu, " ");
}
