import { parseStreamAddress, streamPathOf } from "#core/model/index";

/** Reads all current messages of a JSON stream through the ingress. */
export async function readStreamMessages(
  ingressUrl: string,
  name: string,
  view: string,
): Promise<unknown[]> {
  const failure = (reason: string) => new Error(`The stream "${name}" cannot be read: ${reason}`);
  const address = parseStreamAddress(name);
  if (typeof address === "string") throw failure(address);
  const pages: unknown[][] = [];
  for (let offset: string | null = "-1"; offset !== null;) {
    const query: URLSearchParams = new URLSearchParams({ offset, view });
    const response = await fetch(`${ingressUrl}${streamPathOf(address)}?${query}`);
    const { ok, headers } = response;
    const text = await response.text();
    if (!ok) throw failure(text);
    if (!headers.get("content-type")?.startsWith("application/json"))
      throw failure("it is not JSON");
    pages.push(JSON.parse(text));
    offset = headers.has("stream-up-to-date") ? null : headers.get("stream-next-offset");
  }
  return pages.flat();
}
