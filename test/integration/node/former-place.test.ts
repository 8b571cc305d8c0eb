// Which data a node opens when its package once ignored the user's settings.
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import { loadWithFormerLocation } from "#node/former-location";

let root: string;

beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), "stet-former-place-"));
});

afterEach(() => rmSync(root, { recursive: true }));

/** Leaves the marker of a node in a folder, as 3d3df94b writes it. */
function leaveData(base: string, fields: object = {}): void {
  const marker = { clusterName: "stet", nodeId: 1, directoryId: "a", generation: 5, ...fields };
  mkdirSync(join(root, base, "pod-0"), { recursive: true });
  writeFileSync(join(root, base, "pod-0", ".cluster-marker"), JSON.stringify(marker));
}

function start(environment: Readonly<Record<string, string>>, hasImage = true) {
  const image = hasImage ? { STET_PRESET_BASE_DIR: join(root, "preset") } : {};
  const { configuration, former } = loadWithFormerLocation({
    environment: { ...image, ...environment },
    defaults: { "cluster-name": "stet" },
    hostName: "pod-0",
    readFile: (path) => `base-dir = "${join(root, path)}"`,
  });
  const { baseFolder, nodeName, clusterName } = configuration.node;
  return { place: [baseFolder.slice(root.length + 1), nodeName, clusterName].join(" "), former };
}

const inMine = (variable = "RESTATE_BASE_DIR") => ({ [variable]: join(root, "mine") });
const STAYS = { place: "preset pod-0 stet", former: expect.stringContaining('/preset", not "') };
const OBEYS = { place: "mine pod-0 stet", former: undefined };
const CHART = { STET_PRESET_NODE_NAME: "pod-0", STET_PRESET_CLUSTER_NAME: "stet" };

test.each([
  ["nowhere", undefined, undefined, OBEYS],
  ["in the folder of the image", {}, undefined, STAYS],
  ["there, but of no cluster", { nodeId: 0 }, undefined, OBEYS],
  ["there, and of this build", { createdWithFormat: 5 }, undefined, OBEYS],
  ["moved", undefined, {}, OBEYS],
  ["copied", {}, {}, OBEYS],
  ["copied long ago", {}, { generation: 4 }, STAYS],
  ["there, and of this build in mine", {}, { directoryId: "b", createdWithFormat: 5 }, OBEYS],
])("RESTATE_BASE_DIR, with data %s", (_, inPreset, inOwn, expected) => {
  if (inPreset !== undefined) leaveData("preset", inPreset);
  if (inOwn !== undefined) leaveData("mine", inOwn);

  expect(start(inMine())).toEqual(expected);
});

test("with data of two nodes, the operator has to choose", () => {
  leaveData("preset");
  leaveData("mine", { directoryId: "b" });

  expect(() => start(inMine())).toThrow(/data of two nodes: in ".*mine\/pod-0".*preset\/pod-0"/);
});

test("a file was ignored as well; STET_BASE_DIR only by the chart, in envFrom", () => {
  leaveData("preset");

  expect(start({ STET_CONFIG: "mine" })).toEqual(STAYS);
  expect(start(inMine("STET_BASE_DIR"))).toEqual(OBEYS);
  expect(start({ ...CHART, ...inMine("STET_BASE_DIR") })).toEqual(STAYS);
});

test("a node keeps the names that the chart has given it", () => {
  leaveData("preset");

  expect(start({ ...CHART, RESTATE_NODE_NAME: "n", RESTATE_CLUSTER_NAME: "c" })).toEqual({
    place: "preset pod-0 stet",
    former: 'node-name is "pod-0", not "n"; cluster-name is "stet", not "c"',
  });
});

test("a node of the systemd unit keeps the folder of the file that the unit has named", () => {
  leaveData("preset");

  expect(start({ STET_PRESET_CONFIG: "preset", STET_CONFIG: "mine" }, false)).toEqual(STAYS);
});
