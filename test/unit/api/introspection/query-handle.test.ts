import { setImmediate as nextTurn } from "node:timers/promises";
import { expect, test } from "vitest";
import { QUERY_STALLED_ERROR } from "#api/introspection/process/refusals";
import { QueryHandle } from "#api/introspection/queries/query-handle";
import { stub } from "../../stub.ts";

const BYTES = Uint8Array.of(1);

async function start() {
  const handle = new QueryHandle(stub({ onLeft: () => undefined }));
  const answer = handle.answer();
  handle.accept(stub({ kind: "started", contentType: "application/json" }));
  await nextTurn();
  return { handle, answer };
}

test("a query that fails before its first bytes is refused with the reason", async () => {
  const { handle, answer } = await start();

  handle.fail(QUERY_STALLED_ERROR);

  await expect(answer).rejects.toBe(QUERY_STALLED_ERROR);
});

test("a response begins with its first bytes, and breaks off at a later failure", async () => {
  const { handle, answer } = await start();
  handle.accept(stub({ kind: "chunk", bytes: BYTES }));
  const chunks = (await answer).chunks[Symbol.asyncIterator]();

  handle.fail(QUERY_STALLED_ERROR);

  expect((await chunks.next()).value).toBe(BYTES);
  await expect(chunks.next()).rejects.toBe(QUERY_STALLED_ERROR);
});

test("a response without bytes ends", async () => {
  const { handle, answer } = await start();

  handle.accept(stub({ kind: "end" }));

  expect(await Array.fromAsync((await answer).chunks)).toEqual([]);
});

test("a query can run again in a new process until its first bytes", async () => {
  const { handle, answer } = await start();
  expect(handle.isRepeatable).toBe(true);

  handle.accept(stub({ kind: "started", contentType: "application/json" }));
  handle.accept(stub({ kind: "chunk", bytes: BYTES }));
  expect(handle.isRepeatable).toBe(false);
  handle.accept(stub({ kind: "end" }));

  expect(await Array.fromAsync((await answer).chunks)).toEqual([BYTES]);
});
