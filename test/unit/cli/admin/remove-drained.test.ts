// `stet deployments remove --drained` keeps each deployment that it cannot prove to be unneeded.
import { afterEach, expect, test } from "vitest";
import { type Answers, type FakeAdmin, Refusal, startAdmin } from "./fake-admin.ts";

const BULK_DELETE = "POST /deployments/bulk-delete";
const NEEDS = "GET /stet/deployments/needs";

let admin: FakeAdmin | undefined;
afterEach(() => admin?.close());

type Row = readonly [id: string, state: string | undefined, release?: string];

const MIXED: readonly Row[] = [
  ["dp_old", "Drained"],
  ["dp_promoted", "Drained", "promoted"],
  ["dp_needed", "Draining"],
  ["dp_latest", "Active"],
  ["dp_canary", "Active", "running"],
  ["dp_bad", "Drained", "rolled-back"],
  ["dp_overtaken", "Drained", "superseded"],
  ["dp_unknown", undefined],
];

async function remove(flags: string, rows = MIXED, more: Answers = {}) {
  const deployments = rows.map(([id, , state]) => ({ id, release: state && { state } }));
  const states = rows.flatMap(([id, state]) => (state ? [{ id, state, needed_by: "1 call" }] : []));
  admin = await startAdmin({
    "GET /deployments": { deployments },
    [NEEDS]: { deployments: states },
    [BULK_DELETE]: {},
    ...more,
  });
  const result = await admin.run(`deployments remove ${flags}`.trim());
  const sent = admin.asked.filter(({ line }) => !line.startsWith("GET")).map(({ body }) => body);
  return { ...result, sent: sent as { deployment_ids: string[] }[] };
}

test("removes only drained deployments, and has the node check again", async () => {
  const { exitCode, printed, noted, sent } = await remove("--drained --yes");

  expect(exitCode).toBe(0);
  expect(sent).toEqual([{ deployment_ids: ["dp_old", "dp_promoted"], require_drained: true }]);
  expect(printed).toContain("Removed 2 of 8 deployments");
  expect(noted).toContain("Keeping dp_needed: it is needed by 1 call");
  expect(noted).toContain("Keeping dp_bad: its release was not promoted");
});

test.each([
  ["--drained --dry-run", 0],
  ["--drained", 3],
  ["--drained --force --yes", 2],
  ["--drained dp_old --yes", 2],
  ["--yes", 2],
])("%s removes nothing, and exits with %i", async (flags, exitCode) => {
  expect(await remove(flags)).toMatchObject({ exitCode, sent: [] });
});

test("succeeds without a question if nothing is drained", async () => {
  expect(await remove("--drained", [["dp_1", "Active"]])).toMatchObject({ exitCode: 0, sent: [] });
});

test.each([
  [404, 1],
  [500, 8],
])("removes nothing if the node answers %i when asked what is needed", async (status, exitCode) => {
  const result = await remove("--drained --yes", MIXED, { [NEEDS]: new Refusal(status, "no") });

  expect(result).toMatchObject({ exitCode, sent: [] });
});

test("removes many in batches, and says how far it got when one is refused", async () => {
  const rows = Array.from({ length: 450 }, (_, i): Row => [`dp_${i}`, "Drained"]);
  const answers = [{}, {}, new Refusal(409, "Nothing was removed", "DEPLOYMENT_IN_USE")];

  const result = await remove("--drained --yes", rows, { [BULK_DELETE]: () => answers.shift() });

  expect(result.sent.flatMap((body) => body.deployment_ids)).toEqual(rows.map(([id]) => id));
  expect(result.noted).toContain("Removed 400 of 450 so far");
  expect(result.exitCode).toBe(1);
});
