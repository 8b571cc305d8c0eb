import { expect, test } from "vitest";
import { jsonWithSecretsRevealed } from "#base/secret";
import { sealConsoleCookie } from "#security/auth/console-cookie";
import { SessionRegistry } from "#security/oidc/session-registry";
import {
  FakeClock,
  MemoryDocuments,
  SILENT_LOGGER,
} from "../../../integration/admin/admin-harness.ts";

const HOUR_MS = 3_600_000;
const ada = { name: "ada@example.com", roles: ["operator"] } as const;
const how = { provider: "company", lifetimeMs: HOUR_MS };
const connection = { port: "admin", localPort: 9_070, remoteAddress: "10.0.0.1" } as const;

/** News of the store comes late here, as it may on a node far away. */
class SlowDocuments extends MemoryDocuments {
  override watch(...[name, callback]: Parameters<MemoryDocuments["watch"]>): () => void {
    let isFirst = true;
    return super.watch(name, (document) => {
      if (isFirst) callback(document);
      isFirst = false;
    });
  }
}

let isUpgraded = true;

async function open(documents: MemoryDocuments, clock = new FakeClock(), provider = "company") {
  const providers = new Map([[provider, { issuer: "https://login.example.com" }]]);
  const sessions = await SessionRegistry.open({
    documents,
    clock,
    logger: SILENT_LOGGER,
    providers,
    allowsGrants: () => isUpgraded,
  });
  const identify = (secret: string) => {
    const { value, key } = sealConsoleCookie(secret, "443");
    const headers = { cookie: `theme=dark; stet-token-443=${value}`, "stet-console": key };
    return sessions.identify({ headers, connection });
  };
  return { sessions, identify };
}

test("a session counts on every node, also before its news has come", async () => {
  const documents = new SlowDocuments();
  const [first, second] = [await open(documents), await open(documents)];

  const { secret } = await first.sessions.start(ada, how);

  const expiresAtMs = new FakeClock().nowMs() + HOUR_MS;
  const who = { name: ada.name, issuer: "https://login.example.com", roles: ada.roles };
  const known = jsonWithSecretsRevealed({ ...who, proof: "provider", expiresAtMs, secret });
  expect(jsonWithSecretsRevealed(first.identify(secret))).toBe(known);
  expect(jsonWithSecretsRevealed(await second.identify(secret))).toBe(known);
  expect(await second.identify(`${secret}x`)).toBeUndefined();
});

test("a session ends with its time, and with its provider", async () => {
  const documents = new MemoryDocuments();
  const clock = new FakeClock();
  const { sessions, identify } = await open(documents, clock);
  const { secret } = await sessions.start(ada, how);
  const other = await open(documents, clock, "other");
  expect(await other.identify(secret)).toBeUndefined();
  expect(other.sessions.list()).toEqual([]);

  clock.timeMs += HOUR_MS;

  expect(await identify(secret)).toBeUndefined();
  expect(sessions.list()).toEqual([]);
});

test("someone who signs in again and again ends their own oldest sessions", async () => {
  const documents = new MemoryDocuments();
  const { sessions, identify } = await open(documents);
  const { secret: others } = await sessions.start({ ...ada, name: "eve" }, how);
  const secrets: string[] = [];
  for (let count = 0; count < 12; count++) {
    secrets.push((await sessions.start(ada, how)).secret);
  }

  expect(sessions.list()).toHaveLength(11);
  expect(await identify(secrets[1] ?? "")).toBeUndefined();
  expect(await identify(secrets[2] ?? "")).toMatchObject(ada);
  expect(await identify(others)).toMatchObject({ name: "eve" });

  const stored = Buffer.from((await documents.get("access/sessions"))?.contents ?? []).toString();
  for (const secret of secrets) expect(stored).not.toContain(secret);
});

test("roles with limits are stored once all nodes know them, apart from the others", async () => {
  const documents = new MemoryDocuments();
  const { sessions } = await open(documents);
  const grants = [{ role: "admin", limits: { scopes: ["shop"] } }] as const;
  isUpgraded = false;
  await sessions.start(ada, how);
  const refused = sessions.start({ ...ada, grants }, how);
  isUpgraded = true;
  await expect(refused).rejects.toMatchObject({ code: "UPGRADE_UNFINISHED" });

  const { secret } = await sessions.start({ ...ada, grants }, how);

  const other = await open(documents);
  expect(await other.identify(secret)).toMatchObject({ roles: ["operator"], grants });
});

test("large sessions end the oldest ones, and keep nobody out", async () => {
  const { sessions } = await open(new MemoryDocuments());
  const grants = [{ role: "admin", limits: { scopes: ["x".repeat(400_000)] } }] as const;

  for (const name of ["a", "b", "c"]) await sessions.start({ name, roles: [], grants }, how);

  expect(sessions.list().map(({ name }) => name)).toEqual(["b", "c"]);
});

test.each([
  ["end-user", false, false],
  ["end-user", true, true],
  ["end-user", undefined, true],
  ["caller", false, true],
] as const)(
  "the role %s signs in only once all nodes know it (%s)",
  async (role, isKnown, signsIn) => {
    const sessions = await SessionRegistry.open({
      documents: new MemoryDocuments(),
      clock: new FakeClock(),
      logger: SILENT_LOGGER,
      providers: new Map(),
      allowsGrants: () => true,
      allowsEndUsers: isKnown === undefined ? undefined : () => isKnown,
    });

    const started = sessions.start({ name: "ada", roles: [role] }, how);

    expect(
      await started.then(
        () => true,
        (error) => error.code,
      ),
    ).toBe(signsIn || "UPGRADE_UNFINISHED");
  },
);
