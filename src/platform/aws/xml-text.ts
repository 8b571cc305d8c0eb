/**
 * Extracts the few elements that Stet needs from S3 and STS responses. This is not a full XML
 * parser: the names are known, the elements that are read hold only text, and nothing is stored or
 * executed.
 */

const ENTITIES: Readonly<Record<string, string>> = {
  "&lt;": "<",
  "&gt;": ">",
  "&amp;": "&",
  "&quot;": '"',
  "&apos;": "'",
};

/**
 * Returns the unescaped text of the first XML element with this name, or undefined if there is
 * none.
 */
export function textOfElement(xml: string, name: string): string | undefined {
  const start = xml.indexOf(`<${name}>`);
  if (start < 0) return undefined;
  const end = xml.indexOf(`</${name}>`, start);
  return end < 0 ? undefined : unescapeText(xml.slice(start + name.length + 2, end));
}

/** Returns the raw content of every element with this name. Such elements must not be nested. */
export function contentsOfElements(xml: string, name: string): string[] {
  const found: string[] = [];
  let position = 0;
  for (;;) {
    const start = xml.indexOf(`<${name}>`, position);
    const end = start < 0 ? -1 : xml.indexOf(`</${name}>`, start);
    if (end < 0) return found;
    found.push(xml.slice(start + name.length + 2, end));
    position = end;
  }
}

/** Whether the root element is closed, which shows that the document is not truncated. */
export function isXmlRootClosed(xml: string, root: string): boolean {
  return new RegExp(`</(\\w+:)?${root}\\s*>|<(\\w+:)?${root}\\b[^<>]*/>`).test(xml);
}

function unescapeText(text: string): string {
  return text.replace(/&(?:lt|gt|amp|quot|apos|#\d+|#x[\da-fA-F]+);/g, (entity) => {
    const known = ENTITIES[entity];
    if (known !== undefined) return known;
    const isHexadecimal = entity[2] === "x";
    const digits = entity.slice(isHexadecimal ? 3 : 2, -1);
    return String.fromCodePoint(Number.parseInt(digits, isHexadecimal ? 16 : 10));
  });
}
