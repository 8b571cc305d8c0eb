// Texts in inputs and results are found for as long as they are kept.
import { afterAll, beforeAll, expect, test } from "vitest";
import type { Introspection } from "#api/introspection/index";
import type { InvocationId } from "#core/model/index";
import { idIn } from "#fixtures/partition-cluster";
import { IndexedCluster, idsFound } from "./indexed-cluster.ts";

const INPUTS = {
  ended: '{"order":4711,"item":"Sofa-3-Seater"}',
  held: '{"order":14711,"name":"M\\u00fcller","city":"東京都港区"}',
  long: `{"note":"${"x".repeat(3_000)} near-end ${"y".repeat(70_000)} beyond"}`,
  odd: "100% it's a_b\\c İzmir ΟΔΟΣΤΡΩΜΑ",
} as const;
type Name = keyof typeof INPUTS;
const NAMES = Object.keys(INPUTS) as Name[];
const idOf = (name: Name): InvocationId => idIn(NAMES.indexOf(name) % 3, name);
const ids = (...names: Name[]) => names.map(idOf).sort();

let life: IndexedCluster;
let index: Introspection;
const ask = (id: InvocationId, kind: "attach-invocation" | "purge-journal" | "purge-invocation") =>
  life.cluster.node(1).host.request(id, { kind, invocationId: id });

beforeAll(async () => {
  life = await IndexedCluster.start();
  for (const name of NAMES)
    await life.send(idOf(name), name === "held" ? "hold" : "echo", INPUTS[name]);
  for (const name of ["ended", "long", "odd"] as const) await ask(idOf(name), "attach-invocation");
  index = life.open(1, true);
});

afterAll(() => life.close());

const find = (words: string) => idsFound(index, words);

test.each<[string, Name[]]>([
  ["contains:4711", ["ended", "held"]],
  ["contains:4712", []],
  ["contains:sofa-3-SEATER", ["ended"]],
  ["contains:4711 -contains:sofa", ["held"]],
  ["contains:sofa,müller", ["ended", "held"]],
  ["input:MÜLLER", ["held"]],
  ["input:izmir input:ΟΔΟΣ", ["odd"]],
  ["input:京都港", ["held"]],
  ["input:order*seater", ["ended"]],
  ["input:seater*order", []],
  ["input:near-end", ["long"]],
  ["input:beyond", []],
  ["result:4711", []],
  ["input:4711 result:echo", ["ended"]],
  ['input:"% it\'s a_b\\\\c"', ["odd"]],
  ["input:0%*a_b", ["odd"]],
  ["contains:sofa\0seater key:a\0*", []],
  ["input:47 running", ["held"]],
  // The released meaning of a bare text, which scripts cancel by.
  ["sofa-3-seater", []],
])("%s finds %j", async (words, names) => {
  expect(await find(words)).toEqual(ids(...names));
});

test("a search that was asked before follows inputs that come and go", async () => {
  const [short, held, large] = [idIn(0, "short"), idIn(1, "later"), idIn(2, "large")];
  expect(await find("contains:lamp")).toEqual([]);
  await life.send(short, "echo", "a lamp");
  await life.send(held, "hold", "another lamp");
  await life.send(large, "echo", `lamp ${"z".repeat(9_000)}`);
  for (const id of [short, large]) await ask(id, "attach-invocation");
  expect(await find("contains:lamp")).toEqual([short, held, large].sort());

  await life.cluster.node(1).invoker.whenRunning(held);
  life.cluster.node(1).invoker.finish(held);
  await ask(held, "attach-invocation");
  await ask(short, "purge-journal");
  await ask(large, "purge-invocation");
  await life.send(large, "hold", "the same id with a chair");

  expect(await find("contains:lamp")).toEqual([held]);
  expect(await find("contains:chair")).toEqual([large]);
  expect(await find("result:echo")).toContain(short);
});

test("an input is found when a long result has followed it between two searches", async () => {
  const id = idIn(0, "long result");
  const { invoker } = life.cluster.node(1);
  expect(await find("input:wardrobe")).toEqual([]);
  await life.send(id, "hold", "a wardrobe");
  await invoker.whenRunning(id);
  await life.cluster.node(1).host.flush();
  invoker.finish(id, `delivered ${"z".repeat(70_000)}`);
  await ask(id, "attach-invocation");

  expect(await find("result:delivered")).toEqual([id]);
  expect(await find("input:wardrobe")).toEqual([id]);
});
