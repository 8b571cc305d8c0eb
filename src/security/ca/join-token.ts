/**
 * The contents of a join token, which a new node receives as text and uses to get its certificate.
 */
export interface JoinToken {
  /** Node port of the node that issues certificates. */
  readonly address: string;
  /** SHA-256 of the authority's certificate, by which the new node recognizes the cluster. */
  readonly authority: string;
  readonly secret: string;
}

/** Lets people and secret scanners recognize a join token. */
const PREFIX = "stet-join_";

export function printJoinToken({ address, authority, secret }: JoinToken): string {
  const content = JSON.stringify([address, authority, secret]);
  return PREFIX + Buffer.from(content).toString("base64url");
}

/** Parses a join token. Returns undefined if the text is not a complete token. */
export function parseJoinToken(text: string): JoinToken | undefined {
  if (!text.startsWith(PREFIX)) return undefined;
  try {
    const content = Buffer.from(text.slice(PREFIX.length), "base64url").toString();
    const [address, authority, secret] = JSON.parse(content) as readonly string[];
    const isWhole = [address, authority, secret].every((part) => typeof part === "string");
    if (!isWhole || !URL.canParse(address ?? "")) return undefined;
    return { address, authority, secret } as JoinToken;
  } catch {
    return undefined;
  }
}
