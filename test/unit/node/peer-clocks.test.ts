import { expect, test } from "vitest";
import type { Membership, NodeInfo, ReceivedPing } from "#cluster";
import { PeerClocks } from "#node/clock/peer-clocks";

const WALL = { nowMs: () => 0, monotonicMs: () => 0 };
const AGREES = { vitals: { wallMs: 0 } };

test.for<[string, { node?: object; ping?: object; lostNodes?: number[] }, boolean]>([
  ["waits while it has heard nobody", {}, false],
  ["starts beside a clock that agrees", { ping: AGREES }, true],
  [
    "waits if a first ping differs",
    { ping: { vitals: { wallMs: 1_001, isClockConfirmed: true } } },
    false,
  ],
  ["waits if a slow ping differs", { ping: { vitals: { wallMs: 1_001 }, rttMs: 1_001 } }, false],
  ["allows for a quick ping's delay", { ping: { vitals: { wallMs: 1_001 }, rttMs: 1_000 } }, true],
  ["starts if a slow ping agrees", { ping: { vitals: { wallMs: -1_000 }, rttMs: 5_000 } }, true],
  ["waits if that node is down again", { ping: AGREES, node: { isAlive: false } }, false],
  ["starts beside a node that tells no time", { ping: {} }, true],
  ["starts if another is gone", { node: { storageState: "gone" } }, true],
  ["starts if another is declared lost", { lostNodes: [2] }, true],
])("a node of three %s", ([, { node, ping, lostNodes = [] }, knowsTime]) => {
  const nodes = [{}, node, {}].map(
    (more, at) => ({ nodeId: at + 1, nodeName: `n${at}`, isAlive: true, ...more }) as NodeInfo,
  );
  const membership = { self: nodes[0], nodes: () => nodes } as unknown as Membership;
  const clocks = new PeerClocks(WALL, { lostNodes });

  if (ping !== undefined) clocks.notePing(2, ping as ReceivedPing);

  expect(clocks.knowsTime(membership)).toBe(knowsTime);
});
