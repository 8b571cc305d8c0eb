// Each sslmode connects to a real PostgreSQL as psql does, or fails where psql fails.
import { execFile } from "node:child_process";
import { readFileSync } from "node:fs";
import { getCACertificates, setDefaultCACertificates } from "node:tls";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { DatabaseClient } from "#connectors/postgres-outbox/database";
import { createOutboxSourceKind } from "#connectors/postgres-outbox/outbox-kind";
import {
  type DatabaseServerAddress,
  parseOutboxSettings,
} from "#connectors/postgres-outbox/outbox-settings";
import { Postgres } from "#fixtures/postgres";

const MODES = ["disable", "allow", "prefer", "require", "verify-ca", "verify-full"];
const SQL = "SELECT ssl::text FROM pg_stat_ssl WHERE pid = pg_backend_pid()";
/** The server lets each user in with TLS, without, or both ways. */
const RULES = { both: "host", secure: "hostssl", plain: "hostnossl" };
/** The certificate has the first name, and not the second. */
const [NAMED, OTHER] = ["node-1.stet.test", "other.stet.test"];

const pathOf = (name: string) =>
  fileURLToPath(new URL(`../../fixtures/certificates/${name}`, import.meta.url));
const pem = (name: string) => readFileSync(pathOf(name), "utf8");

const network = {
  trustSystem: () => undefined,
  guard: () => ({
    lookup: (_host: string, _options: unknown, found: (error: null, all: never) => void) =>
      found(null, [{ address: "127.0.0.1", family: 4 }] as never),
  }),
};

interface Case {
  readonly user?: string;
  readonly host?: string;
  /** File of the authority. */
  readonly root?: string;
}

let postgres: Postgres;

beforeAll(async () => {
  postgres = await Postgres.start({ cert: pem("node.crt"), key: pem("node.key") });
  const users = Object.entries(RULES);
  for (const [user] of users) await postgres.query(`CREATE ROLE "${user}" LOGIN`);
  const rules = users.map(([user, kind]) => `${kind} all ${user} 127.0.0.1/32 trust\n`);
  postgres.write("data/pg_hba.conf", `${rules.join("")}host all app 127.0.0.1/32 trust\n`);
  await restart("on");
}, 300_000);

afterAll(() => postgres?.dispose());

async function restart(ssl: "on" | "off"): Promise<void> {
  await postgres.crash();
  postgres.write("data/postgresql.auto.conf", `ssl = ${ssl}\n`);
  await postgres.run();
}

function wanted(sslmode: string, { user = "both", host = NAMED, root }: Case) {
  const source = `postgres://${user}@${host}:${postgres.port}/postgres`;
  return {
    id: "sub_1",
    sink: "",
    source,
    options: { sslmode, ...(root && { sslrootcert: pem(root) }) },
  };
}

/** Whether the connection has TLS, or `refused`. */
async function askStet(sslmode: string, given: Case): Promise<string | undefined> {
  const settings = parseOutboxSettings(wanted(sslmode, given));
  const database = new DatabaseClient(
    settings,
    settings.servers[0] as DatabaseServerAddress,
    network,
  );
  const rows = await database.query<{ ssl: string }>(SQL).catch(() => [{ ssl: "refused" }]);
  await database.close();
  return rows[0]?.ssl;
}

async function askPsql(sslmode: string, { user = "both", host = NAMED, root }: Case) {
  const place = `host=${host} hostaddr=127.0.0.1 port=${postgres.port} dbname=postgres`;
  const tls = `sslmode=${sslmode} sslrootcert='${pathOf(root ?? "none")}'`;
  const words = [`${place} user=${user} ${tls}`, "-XAtc", SQL];
  const asked = promisify(execFile)(postgres.psql, words, { env: {} });
  return (await asked.catch(() => ({ stdout: "refused" }))).stdout.trim();
}

async function compare(given: Case): Promise<readonly string[]> {
  const expected = await Promise.all(MODES.map((mode) => askPsql(mode, given)));
  expect(await Promise.all(MODES.map((mode) => askStet(mode, given)))).toEqual(expected);
  return expected;
}

test.each<Case>([
  {},
  { root: "ca.crt" },
  { root: "ca.crt", host: "127.0.0.1" },
  { root: "ca.crt", host: OTHER },
  { root: "stranger.crt" },
  { root: "ca.crt", user: "secure" },
  { root: "ca.crt", user: "plain" },
])("with %j, every mode does what psql does", async (given) => {
  expect(new Set(await compare(given)).size).toBeGreaterThan(1);
});

test("a stored verify-ca without sslrootcert refuses a public certificate for another name", async () => {
  const trusted = getCACertificates("default");
  setDefaultCACertificates([pem("ca.crt")]);
  onTestFinished(() => setDefaultCACertificates(trusted));

  const answers = [NAMED, OTHER].map((host) => askStet("verify-ca", { host }));

  expect(await Promise.all(answers)).toEqual(["true", "refused"]);
});

test.each([
  [{ sslmode: "verify-ca" }, 5, "verify-ca needs sslrootcert"],
  [{ sslmode: "verify-ca", sslrootcert: "system" }, 5, "needs sslmode=verify-full"],
  [{ sslrootcert: "system" }, 5, "unable to verify"],
  [{ sslmode: "prefer" }, 4, "finish-upgrade"],
  [{ sslmode: "prefer" }, 5, "outbox-sql"],
])("a new subscription with %j in format %i is told: %s", async (options, format, text) => {
  const kind = createOutboxSourceKind({ network } as never);

  const checked = kind.check({ ...wanted("", { host: "127.0.0.1" }), options }, format);

  await expect(checked).rejects.toThrow(text);
});

test("with a server without TLS, every mode does what psql does", async () => {
  await restart("off");

  expect((await compare({ root: "ca.crt" })).join()).toBe(
    "false,false,false,refused,refused,refused",
  );
});
