import { expect, test } from "vitest";
import { formatAwakeableId } from "#core/model/index";
import type { PartitionState } from "#core/state-machine/index";
import { TestPartition } from "#fixtures/partition";
import { invoke, linkCall, local, PIN, workflowTarget } from "#fixtures/partition-commands";
import { SIGNED_LINK_QUERY } from "#runtime/partition/inspection/link-query";
import { searchLinks } from "#runtime/partition/inspection/link-search";
import { stub } from "../../../stub.ts";

const [id, other] = [local("a"), local("b")];
const PROMISE = { workflow: "Flow", key: "k", promise: "p" };
const awakeable = (owner = id, index = 17) => ({ awakeable: formatAwakeableId(owner, index) });

function search(parameter: object, wait: object, restartedFrom?: string) {
  const status = {
    kind: "invoked",
    journal: { length: 4 },
    metadata: { target: workflowTarget(), restartedFrom },
  };
  const state = stub<PartitionState>({
    invocations: new Map([[id, status]]),
    journals: { select: () => [linkCall(1, parameter)] },
  });
  return searchLinks(state, stub({ invocationId: id, ...wait }));
}

test.each([
  [{}, true],
  [{ promise: "q" }, false],
  [{ workflow: "Other" }, false],
  [{ key: "j" }, false],
])("a link that differs from a promise by %j is for it: %s", (change, isLinked) => {
  expect(search({ ...PROMISE, ...change }, { promise: "p" })).toEqual({
    isLinked,
    checkedLength: 4,
  });
});

test.each([
  ["its id", true, awakeable(), undefined],
  ["another index", false, awakeable(id, 18), undefined],
  ["another call", false, awakeable(other), undefined],
  ["the call before a restart", true, awakeable(other), other],
  ["a malformed id", false, { awakeable: "x" }, undefined],
  ["a promise", false, PROMISE, undefined],
])("a link with %s is for an awakeable: %s", (_, isLinked, parameter, restartedFrom) => {
  expect(search(parameter, { signal: 17 }, restartedFrom).isLinked).toBe(isLinked);
});

test("a call that does not exist has no link", () => {
  expect(search({}, { invocationId: other })).toEqual({ isLinked: false, checkedLength: 0 });
});

test.each([true, undefined])(
  "a leader reports a link only if asked to search: %s",
  async (searches) => {
    const partition = await TestPartition.open();
    await partition.apply(invoke(id));
    await partition.attempt(id, PIN, linkCall(1, awakeable()));
    const processor = { store: partition.store, leader: { confirm: () => undefined } };

    const found = await SIGNED_LINK_QUERY.find(
      stub({ invocationId: id, signal: 17, searches }),
      stub({ processor }),
    );

    expect(found.isLinked).toBe(searches);
  },
);
