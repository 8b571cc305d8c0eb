import { expect, test } from "vitest";
import { encodeJson } from "#base/json-bytes";
import { ConnectivityProber } from "../../../../cluster/membership/neighbour-watch.ts";
import { fake, surroundings } from "../fakes.ts";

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
    calls: fake({ callAddress: async () => encodeJson({ hearsCaller: false }) }),
    peers: fake({ peers: () => nodes }),
    membership: fake({ self: nodes[0], nodes: () => nodes }),
    seedAddresses: [],
  }).start();

  await world.runFor(5_000);

  expect(reported).toEqual({ ADDRESS_UNREACHABLE: [{ detail: 'host:1 from N2 ("n")' }] });
});
