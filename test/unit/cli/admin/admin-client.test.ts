// How long commands wait for the admin API, and what they say of it.
import { afterEach, expect, test } from "vitest";
import { AdminClient, type AdminClientOptions } from "#cli/admin/admin-client";
import { readDeploymentDependents } from "#cli/admin/deployments/deployment-states";
import { type Answers, type FakeAdmin, Refusal, startAdmin } from "./fake-admin.ts";

let admin: FakeAdmin | undefined;
afterEach(() => admin?.close());

async function connect(answers: Answers, options: Partial<AdminClientOptions> = {}) {
  admin = await startAdmin(answers);
  return new AdminClient({
    url: admin.url,
    token: undefined,
    connectTimeoutMs: 5_000,
    timeoutMs: 600,
    skipsTlsVerify: false,
    variables: {},
    ...options,
  });
}

const never = () => new Promise(() => undefined);

test("a query waits while the node builds its index, and says how far it is", async () => {
  const built = Promise.withResolvers<unknown>();
  const parts = [0, 0.2, 0.409, 0.6, 0.7, 0.8, 0.9, 0.95];
  const said: string[] = [];
  const client = await connect(
    {
      "SELECT 1": () => built.promise,
      "GET /stet/invocations": () => {
        const part = parts.shift();
        if (part === undefined) built.resolve([{ a: 1 }]);
        return { indexing: part === undefined ? null : { part, invocations: 7 } };
      },
    },
    { extendsQueryTimeout: true, onWaiting: (text) => said.push(text) },
  );

  expect(await client.rows("SELECT 1")).toEqual([{ a: 1 }]);
  expect(said).toContain("indexing: 40 %");
  expect(said.at(-1)).toBe("");
});

test("the needs of deployments wait for the index too", async () => {
  const built = Promise.withResolvers<unknown>();
  let probes = 0;
  const client = await connect(
    {
      "GET /stet/deployments/needs": () => built.promise,
      "GET /stet/invocations": () => {
        if (++probes > 8) built.resolve({ deployments: [], needs: [] });
        return { indexing: { part: 0.5, invocations: 7 } };
      },
    },
    { extendsQueryTimeout: true },
  );

  const report = await readDeploymentDependents({ client, note: () => {} });
  expect(report).toEqual({ deployments: [], needs: [] });
});

test("a query waits for a living node whose query process has not started yet", async () => {
  const started = Promise.withResolvers<unknown>();
  let probes = 0;
  const health = () => {
    if (++probes > 8) started.resolve({ rows: [{ a: 1 }] });
    return {};
  };
  const later = () => started.promise;
  const answers = { "SELECT 1": later, "GET /stet/invocations": later, "GET /health": health };
  const client = await connect(answers, { extendsQueryTimeout: true });

  expect(await client.rows("SELECT 1")).toEqual([{ a: 1 }]);
});

test("a node that takes a connection and does not answer is busy, not absent", async () => {
  const answers = { "SELECT 1": never, "GET /stet/invocations": never, "GET /health": never };
  const client = await connect(answers, { extendsQueryTimeout: true });

  await expect(client.rows("SELECT 1")).rejects.toMatchObject({
    code: "CALL_TIMED_OUT",
    exitCode: 5,
    message: `The node at ${client.url} is busy: it has not answered within 0.6 s`,
  });
});

test("a query ends after the time that somebody has set", async () => {
  const client = await connect({ "SELECT 1": never, "GET /stet/invocations": { indexing: null } });

  await expect(client.rows("SELECT 1")).rejects.toMatchObject({ code: "CALL_TIMED_OUT" });
  expect(admin?.asked).toHaveLength(1);
});

test.each([
  ["<html>\r\n<title>502 Bad Gateway</title></html>", "The answer is a web page: 502 Bad Gateway"],
  ["<!DOCTYPE html><p>Sorry", "The admin API answered with status 502"],
])("the error page of a proxy becomes one line: %j", async (page, message) => {
  const client = await connect({ "GET /version": new Refusal(502, page) });

  await expect(client.call("/version")).rejects.toMatchObject({ message });
});

test.each(["http://", ""])("a message hides the password of %sme:…@host", async (scheme) => {
  const client = await connect({}, { url: `${scheme}me:se@cret@127.0.0.1:1` });

  const failure = await client.call("/version", { signal: AbortSignal.abort() }).catch(String);

  expect(failure).toContain(`${scheme}127.0.0.1:1`);
  expect(failure).not.toContain("cret");
});
