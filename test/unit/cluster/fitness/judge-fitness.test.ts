// Method: examples of each rule, and properties that must hold for seeded random clusters.
import { describe, expect, test } from "vitest";
import type { Vitals } from "#transport";
import { type JudgedNode, judgeFitness } from "../../../../cluster/fitness/judge-fitness.ts";
import { SimRandom } from "../../../simulation/sim-random.ts";

const DAY_MS = 86_400_000;
const WELL: Vitals = {
  wallMs: 10 * DAY_MS,
  stallMs: 0,
  syncMs: 2,
  doubtsDisk: false,
  lateSeconds: 0,
  isLoaded: false,
  doubted: [],
  unreachable: [],
  reached: ["a", "b", "c"],
  declines: false,
  isOnProbation: false,
  pausedMs: 0,
};
const cutFrom = (id: string) => ({
  unreachable: [id],
  reached: WELL.reached.filter((it) => it !== id),
});
const FAULTS = {
  "disk-hung": { stallMs: 5_000 },
  clock: { wallMs: 13 * DAY_MS },
  deployment: cutFrom("a"),
  "disk-slow": { syncMs: 500 },
  link: { lateSeconds: 10 },
} as const;

function nodeOf(index: number, vitals: Partial<Vitals> | "down" | "old"): JudgedNode {
  const known = typeof vitals === "string" ? undefined : { ...WELL, ...vitals };
  return { nodeId: index, machine: `m${index}`, isAlive: vitals !== "down", vitals: known };
}

function causesOf(nodes: readonly JudgedNode[]): readonly string[] {
  const verdicts = judgeFitness(nodes);
  return nodes.map(({ nodeId }) => {
    const verdict = verdicts.get(nodeId) ?? "fit";
    return typeof verdict === "string" ? verdict : verdict.cause;
  });
}

const judge = (...all: Parameters<typeof nodeOf>[1][]) =>
  causesOf(all.map((vitals, index) => nodeOf(index, vitals)));

describe.each(Object.entries(FAULTS))("the fault %s", (cause, fault) => {
  test("makes a node unfit only if a majority is known to do better", () => {
    expect(judge(fault, {}, {})).toEqual([cause, "fit", "fit"]);
    expect(judge(fault, fault, {}, {}, {}).slice(0, 3)).toEqual([cause, cause, "fit"]);
    for (const other of [fault, "down", "old"] as const) {
      expect(judge(fault, other, {})[0]).toBe("fit");
    }
    expect(judge(fault, {})).toEqual(["fit", "fit"]);
  });

  test("leaves the last node that can lead", () => {
    expect(judge(fault, { declines: true }, { declines: true })[0]).toBe("fit");
  });
});

test("a node has to be both beyond the floor and much worse", () => {
  expect(judge({ syncMs: 150 }, {}, {})[0]).toBe("fit");
  expect(judge({ syncMs: 500 }, { syncMs: 200 }, {})[0]).toBe("fit");
  expect(judge({ syncMs: 500 }, { syncMs: undefined }, {})[0]).toBe("fit");
});

test("deployments that are cut off from different nodes leave some node to lead", () => {
  expect(judge(cutFrom("a"), cutFrom("b"), {})).toEqual(["deployment", "deployment", "fit"]);
  expect(judge(cutFrom("a"), cutFrom("b"), cutFrom("c"))).toEqual(["fit", "fit", "fit"]);
});

test("the node with the mildest fault leads if none is sound", () => {
  const causes = judge(FAULTS["disk-hung"], FAULTS.link, { isOnProbation: true });

  expect(causes).toEqual(["disk-hung", "link", "fit"]);
});

test("random clusters keep the properties", () => {
  const random = new SimRandom(78);
  const faults = [
    ...Object.values(FAULTS),
    cutFrom("b"),
    { declines: true },
    { isOnProbation: true },
  ];
  const draw = (): Partial<Vitals> => Object.assign({}, ...faults.filter(() => random.oneIn(7)));
  const canLead = ({ isAlive, vitals }: JudgedNode) => isAlive && vitals?.declines !== true;
  let unfitCount = 0;
  for (let round = 0; round < 1_000; round++) {
    const nodes = Array.from({ length: random.between(1, 7) }, (_, index) =>
      nodeOf(index, random.oneIn(8) ? random.pick(["down", "old"] as const) : draw()),
    );
    const verdicts = judgeFitness(nodes);
    const causes = causesOf(nodes);
    unfitCount += verdicts.size;

    const left = nodes.filter((node) => canLead(node) && !verdicts.has(node.nodeId));
    expect(left.length > 0, "a node is left to lead").toBe(nodes.some(canLead));
    const sound = nodes.filter(
      ({ vitals }) => JSON.stringify(vitals ?? WELL) === JSON.stringify(WELL),
    );
    // Nothing tells a right clock from a wrong one, so a majority of wrong ones wins.
    const wrongClocks = nodes.filter(({ vitals }) => vitals?.wallMs === FAULTS.clock.wallMs);
    const blamed = sound.filter(({ nodeId }) => verdicts.has(nodeId));
    if (2 * wrongClocks.length <= nodes.length) expect(blamed).toEqual([]);
    expect(causesOf(nodes.toReversed()), "the order does not matter").toEqual(causes.toReversed());
    const [first] = nodes as [JudgedNode];
    const twins = [8, 9].map((nodeId) => ({ ...first, nodeId }));
    expect(causesOf([...nodes, ...twins]), "a machine counts once").toEqual([
      ...causes,
      causes[0],
      causes[0],
    ]);
    const shared = draw();
    expect(judgeFitness(nodes.map((_, index) => nodeOf(index, shared))).size).toBe(0);
  }
  expect(unfitCount).toBeGreaterThan(500);
});

test.each([
  ["disk-hung", "stallMs", 4_000, 1_000],
  ["disk-slow", "syncMs", 200, 50],
  ["link", "lateSeconds", 6, 0],
] as const)(
  "%s begins if %s is %i, and %i at most elsewhere",
  (cause, name, figure, othersFigure) => {
    const verdictOf = (own: number, other: number) =>
      judgeFitness([own, other, 0].map((value, id) => nodeOf(id, { [name]: value }))).get(0);

    expect(verdictOf(figure, othersFigure)).toEqual({
      cause,
      figure,
      othersFigure,
      isRecovering: false,
    });
    expect(verdictOf(figure - 1, 0)).toBeUndefined();
    expect(verdictOf(figure, othersFigure + 1)).toBeUndefined();
  },
);

test("a link has to be eight times as bad as the others", () => {
  const causes = [7, 8].map((lateSeconds) => judge({ lateSeconds }, { lateSeconds: 1 }, {})[0]);

  expect(causes).toEqual(["fit", "link"]);
});

test.each([
  [60_000, 70_000, 60_000],
  [-70_000, -60_000, 60_000],
  [59_999, 70_000, undefined],
  [-70_000, 70_000, undefined],
])("beside clocks that are %i and %i ms ahead, a clock is wrong by %s", (first, second, figure) => {
  const nodes = [0, first, second].map((ms, id) => nodeOf(id, { wallMs: DAY_MS + ms }));

  expect(judgeFitness(nodes).get(0)).toEqual(
    figure && { cause: "clock", figure, othersFigure: 0, isRecovering: false },
  );
});

test("a node gets the verdict of its gravest fault", () => {
  const nodes = [{ ...cutFrom("b"), ...FAULTS.link }, { isOnProbation: true }, {}];

  expect([...judgeFitness(nodes.map((vitals, id) => nodeOf(id, vitals))).values()]).toEqual([
    { cause: "deployment", deployment: "b", figure: 0, othersFigure: 0, isRecovering: false },
    "probation",
  ]);
});

test.each([
  [50, 50],
  [51, undefined],
])("a machine is a witness by its worst node, which takes %i ms", (syncMs, othersFigure) => {
  const twin = { ...nodeOf(3, { syncMs }), machine: "m2" };
  const nodes = [nodeOf(0, { syncMs: 200 }), nodeOf(1, {}), nodeOf(2, {}), twin];

  expect(judgeFitness(nodes).get(0)).toEqual(
    othersFigure && expect.objectContaining({ othersFigure }),
  );
});

test("a peer that has had one slow write is still a witness of a slow disk", () => {
  expect(judge({ syncMs: 200, doubtsDisk: true }, { doubtsDisk: true }, {})[0]).toBe("disk-slow");
});
