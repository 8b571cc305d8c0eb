// Schedules from the command line: what is said of files that cannot be, and of handlers that go.
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, afterEach, expect, test } from "vitest";
import { readJsonText } from "#base/json-text";
import { runCommand } from "../operator/fake-cluster.ts";
import { type FakeAdmin, Refusal, startAdmin } from "./fake-admin.ts";

let admin: FakeAdmin | undefined;
const folder = mkdtempSync(join(tmpdir(), "stet-schedules-"));
afterEach(() => admin?.close());
afterAll(() => rmSync(folder, { recursive: true, force: true }));

test("a file with a mistake is told of by the name of the schedule", async () => {
  const reason = "schedules[1]: missing field `call`";
  const words = `Invalid request body: Failed to deserialize the JSON body into the target type: `;
  admin = await startAdmin({
    "PUT /stet/schedule-sets/jobs": new Refusal(400, `${words}${reason}`),
  });
  const file = join(folder, "jobs.toml");
  writeFileSync(file, '[[schedules]]\nname = "one"\n[[schedules]]\nname = "two"\n');
  const { noted } = await admin.run(`schedules apply ${file}`);
  expect(noted).toContain("stet: Schedule 'two': missing field `call`");
  writeFileSync(file, '[[schedule]]\nname = "one"\n');
  expect((await admin.run(`schedules apply ${file}`)).noted).toContain("expected [[schedules]]");
});

test("a schedule is shown on clocks of its zone, with what it is doing", async () => {
  const call = { due: "2027-03-28T01:00:00.000Z", invocation_id: "inv_1" };
  const skipped = { due: "2027-03-29T00:30:00.000Z", until: "2027-03-30T00:30:00.000Z" };
  admin = await startAdmin({
    "GET /stet/schedules/nightly": {
      name: "nightly",
      sentence: "1 call under way",
      created_at: "2027-03-27T11:00:00.000Z",
      running: [{ ...call, started_at: call.due }],
      results: [{ ...skipped, outcome: "skipped", at: skipped.until, reason: "inv_1 goes on" }],
      upcoming: ["2027-03-31T00:30:00.000Z", "2027-04-01T00:30:00.000Z"],
      definition: { call: "Jobs/run", cron: "30 2 * * *", zone: "Europe/Berlin" },
    },
  });
  const { printed } = await admin.run("schedules show nightly");
  expect(printed).toContain("Next, Europe/Berlin:\n  Wed 2027-03-31 02:30:00\n  Thu");
  expect(printed).toContain("Made at 2027-03-27 12:00:00, Europe/Berlin");
  expect(printed).toMatch(/2027-03-28 03:00:00 +running .* inv_1/);
  expect(printed).toMatch(/2027-03-29 02:30:00 to 2027-03-30 02:30:00 +skipped .* inv_1 goes on/);
  expect(printed).toContain("stet invocations describe inv_1");
});

test("who removes a handler is told which schedules call it", async () => {
  const service = { name: "Jobs", ty: "Service", revision: 1, public: true, deployment_id: "dp_1" };
  const handlers = (...names: readonly string[]) => ({
    handlers: names.map((name) => ({ name, input_description: "", output_description: "" })),
  });
  admin = await startAdmin({
    "GET /deployments": { deployments: [] },
    "GET /services": { services: [{ ...service, ...handlers("run", "stay") }] },
    "POST /deployments": { id: "dp_2", services: [{ ...service, ...handlers("stay") }] },
    "GET /stet/deployments/needs": {
      needs: [
        { kind: "schedule", service: "Jobs", handler: "stay", count: 1, example: "other" },
        { kind: "schedule", service: "Jobs", handler: "run", count: 1, example: "nightly" },
      ],
    },
  });
  const { noted } = await admin.run("dp add a:9080 --breaking --dry-run");
  expect(noted).toContain("Jobs/run is gone then, but needed by 1 schedule such as nightly");
  expect(noted).not.toContain("Jobs/stay");
});

test.each([
  ["--every 2h", { every: "2h", offset: "5m", json: {} }],
  ["--cron @daily", { cron: "@daily", json: {} }],
  ["--body text", { every: "1h", offset: "5m", body: "text" }],
])("a change with %s keeps the rest, and nothing that contradicts it", async (words, sent) => {
  const rest = { name: "nightly", call: "Jobs/run" };
  const definition = { ...rest, every: "1h", offset: "5m", json: {} };
  const answer = { name: "nightly", sentence: "", revision: 1, definition };
  admin = await startAdmin({ "GET /stet": answer, "PUT /stet": answer });
  await admin.run(`schedules change nightly ${words}`);
  expect(admin.asked.at(-1)?.body).toEqual({ ...rest, ...sent });
});

const LONG = '{"id":3544790567247868102,"price":1.10,"far":1e400,"zero":-0,"twice":1,"twice":2}';

test.each([
  ["json", `[{"name":"a","json":${LONG}}]`, LONG],
  [
    "toml",
    '[[schedules]]\nname = "a"\njson = { id = 3544790567247868102, half = 0.5, zero = -0.0 }',
    '{"id":3544790567247868102,"half":0.5,"zero":-0}',
  ],
])("a file of %s declares inputs with all digits", async (extension, text, json) => {
  admin = await startAdmin({ "PUT /stet/schedule-sets/long": { changes: [] } });
  const file = join(folder, `long.${extension}`);
  writeFileSync(file, text);

  expect(await admin.run(`schedules apply ${file}`)).toMatchObject({ exitCode: 0 });
  expect(admin.asked[0]?.text).toBe(`{"schedules":[{"name":"a","json":${json}}]}`);
});

test("a file is read as editors and shells of Windows save it, or refused", async () => {
  admin = await startAdmin({ "PUT /stet/schedule-sets/jobs": { changes: [] } });
  const file = join(folder, "jobs.toml");
  const text = '\uFEFF[[schedules]]\r\nname = "Täglich"\r\n';

  for (const encoding of ["utf8", "utf16le"] as const) {
    writeFileSync(file, text, encoding);
    expect(await admin.run(`schedules apply ${file}`)).toMatchObject({ exitCode: 0 });
    expect(admin.asked.at(-1)?.body).toEqual({ schedules: [{ name: "Täglich" }] });
  }
  writeFileSync(file, text.slice(1), "latin1");
  const { exitCode, noted } = await admin.run(`schedules apply ${file}`);
  expect([exitCode, noted]).toEqual([2, expect.stringContaining("line 2 is not UTF-8")]);
  expect(admin.asked.length).toBe(2);
  writeFileSync(file, '# Täglich\n[[schedules]]\nname = "daily"\n', "latin1");
  expect(await admin.run(`schedules apply ${file}`)).toMatchObject({ exitCode: 0 });
});

test("a number that JSON lacks is refused", async () => {
  admin = await startAdmin({});
  const file = join(folder, "far.toml");
  writeFileSync(file, '[[schedules]]\nname = "a"\njson = { far = inf }');

  const { exitCode, noted } = await admin.run(`schedules apply ${file}`);

  expect([exitCode, noted]).toEqual([2, expect.stringContaining("no number such as Infinity")]);
});

test("an input keeps its digits when it is shown, and while all else changes", async () => {
  const definition = { call: "Jobs/run", every: "1h", json: readJsonText(LONG) };
  const schedule = { name: "a", sentence: "", running: [], results: [], revision: 1, definition };
  const answer = { ...schedule, created_at: "2027-03-27T11:00:00.000Z" };
  admin = await startAdmin({ "GET /stet/schedules/a": answer, "PUT /stet/schedules/a": answer });

  await admin.run("schedules change a --every 2h");
  await admin.run(`schedules change a --json ${LONG}`);
  const shown = await admin.run("schedules show a");

  const written = admin.asked.filter(({ line }) => line.startsWith("PUT")).map(({ text }) => text);
  expect(written).toEqual([
    `{"call":"Jobs/run","json":${LONG},"every":"2h"}`,
    `{"call":"Jobs/run","every":"1h","json":${LONG}}`,
  ]);
  expect(shown.printed).toContain(LONG);
});

test.each([
  ["create report --call Report/make --every 1h", "POST /stet/schedules"],
  ["trigger report", "POST /stet/schedules/report/trigger"],
])("schedules %s takes --yes, asks a person, and no script", async (words, line) => {
  admin = await startAdmin({ [line]: { invocation_id: "inv_1", definition: {}, upcoming: [] } });
  const variables = { RESTATE_ADMIN_URL: admin.url };
  const run = (more: string, typed?: readonly string[]) =>
    runCommand(`schedules ${words}${more}`, { variables, ...(typed && { typed }) });

  expect((await run("", ["n"])).exitCode).toBe(7);
  expect(admin.asked).toHaveLength(0);
  expect([(await run("")).exitCode, (await run(" --yes", [])).exitCode]).toEqual([0, 0]);
});
