import { expect, test } from "vitest";
import { encodeJson } from "#base/json-bytes";
import { ConnectivityProber } from "../../../../cluster/membership/neighbour-watch.ts";
import { stub } from "../../stub.ts";
import { surroundings } from "../fakes.ts";

test("a node blames its own address only for silent members that it can dial", async () => {
  const { world, options, reported } = surroundings();
  const nodes = [{}, {}, { isAlive: true }, { address: "" }, { dialError: "no route" }].map(
    (change, at) => ({
      nodeId: at + 1,
      nodeName: "n",
      address: "host:1",
      isAlive: false,
      ...change,
    }),
  );
  new ConnectivityProber({
    ...options,
    calls: stub({ callAddress: async () => encodeJson({ hearsCaller: false }) }),
    peers: stub({ peers: () => nodes }),
    membership: stub({ self: nodes[0], nodes: () => nodes }),
    seedAddresses: [],
  }).start();

  await world.runFor(5_000);

  expect(reported).toEqual({ ADDRESS_UNREACHABLE: [{ detail: 'host:1 from N2 ("n")' }] });
});
