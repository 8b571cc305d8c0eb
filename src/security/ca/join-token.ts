/** What a new node needs to get a certificate; it is given to the node as text. */
export interface JoinToken {
  /** Node port of the node that issues certificates. */
  readonly address: string;
  /** SHA-256 of the authority's certificate, by which the new node knows the cluster. */
  readonly authority: string;
  readonly secret: string;
}

/** Lets people and scanners of secrets tell what it is. */
const PREFIX = "stet-join_";

export function printJoinToken({ address, authority, secret }: JoinToken): string {
  const content = JSON.stringify([address, authority, secret]);
  return PREFIX + Buffer.from(content).toString("base64url");
}

/** Reads a token; undefined if it is none, or incomplete. */
export function readJoinToken(text: string): JoinToken | undefined {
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
