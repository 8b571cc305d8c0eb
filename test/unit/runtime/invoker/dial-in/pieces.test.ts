import { expect, test } from "vitest";
import { ResponsePieces } from "#runtime/invoker/dial-in/pieces";

async function* partsOf(...texts: readonly string[]): AsyncGenerator<Uint8Array> {
  for (const text of texts) yield Buffer.from(text);
}

async function readAll(parts: AsyncIterable<Uint8Array>): Promise<string> {
  let text = "";
  for await (const part of parts) text += Buffer.from(part).toString();
  return text;
}

test("pieces are read in the order of the response, however they arrive", async () => {
  const pieces = new ResponsePieces();
  const ends = [pieces.add(2, partsOf("c", "d")), pieces.add(1, partsOf("a", "b"))];

  expect((await readAll(pieces.read(1))) + (await readAll(pieces.read(2)))).toBe("abcd");
  await Promise.all(ends);
});

test("a response does not go on without its next piece", async () => {
  const pieces = new ResponsePieces();
  void pieces.add(1, partsOf("a"));

  await expect(readAll(pieces.read(2))).rejects.toThrow("missing");
});

test("only some pieces wait, and none once the response has ended", async () => {
  const pieces = new ResponsePieces();
  const first = pieces.add(1, partsOf("a"));
  const others = [2, 3, 4, 5].map((number) => pieces.add(number, partsOf("b")));

  await first;
  expect(await readAll(pieces.read(5))).toBe("b");
  pieces.close();
  await Promise.all(others);
});
