import { expect, test, vi } from "vitest";
import { createPacedScanner } from "#runtime/partition/index";
import { stub } from "../../stub.ts";

const STORE = {};

test.each([
  ["stays", STORE, STORE, true],
  ["arrives", undefined, STORE, true],
  ["leaves", STORE, undefined, false],
])("a round in which the local leader %s", async (_, before, after, isComplete) => {
  let store = before;
  const invocations = () => {
    store = after;
    return [];
  };
  const scans = { paceOf: vi.fn(), noteRound: vi.fn(), noteFailure: vi.fn() };
  const view = () => ({ store, tables: { paced: () => ({ invocations }) } });
  const host = { scans, view, flush: vi.fn(), allPartitionIds: [0] };

  const pages = Array.fromAsync(
    createPacedScanner(stub(host), "removed-deployments").invocations(),
  );

  if (isComplete) await pages;
  else await expect(pages).rejects.toThrow("has changed its leader");
  expect(scans.noteRound).toHaveBeenCalledTimes(Number(isComplete));
});
