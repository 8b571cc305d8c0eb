// Commands through the admin API of a node that is not upgraded yet.
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import type { AdminClient } from "#cli/admin/admin-client";
import { findNodeAddressOfCluster } from "#cli/operator/older-admin";
import { node, runCommand, status } from "./fake-cluster.ts";

/** An admin API that answers these paths; resolves with the flag that names it. */
async function serve(answers: Readonly<Record<string, object>>): Promise<string> {
  const server = createServer(({ url = "" }, response) => {
    const refusal = url in answers ? {} : { "stet-error": "NOT_FOUND" };
    response.writeHead(url in answers ? 200 : 404, refusal);
    response.end(JSON.stringify(answers[url] ?? { message: "No route has the path" }));
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  onTestFinished(() => void server.close());
  return `--admin http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

test("cluster health needs nothing but the admin API of 610430f", async () => {
  const outcome = await runCommand(`cluster health ${await serve({ "/stet/cluster": status() })}`);

  expect(outcome).toMatchObject({ exitCode: 0, printed: "healthy", calls: [] });
});

test("other commands go to a node port that it names, if that is of the same cluster", async () => {
  const [first, second, third] = [1, 2, 3].map((id) => node(id).address);
  const { exitCode, calls } = await runCommand(
    `nodes list ${await serve({ "/stet/cluster": status() })}`,
    {
      silent: [String(first)],
      answers: {
        "cluster.status": (_, { address }) =>
          status(address === second ? { clusterFingerprint: "1" } : {}),
        "nodes.list": () => ({ nodes: [node(1)] }),
      },
    },
  );

  expect(exitCode).toBe(0);
  expect(calls.filter(({ service }) => service === "nodes.list")).toMatchObject([
    { address: third },
  ]);
});

test("the admin API of 2a67fc5 names no node: the command says what to do", async () => {
  const admin = await serve({ "/cluster-health": { cluster_name: "test" } });

  const outcome = await runCommand(`nodes list ${admin}`);

  expect(outcome).toMatchObject({ exitCode: 1, calls: [] });
  expect(outcome.noted).toMatch(/is not upgraded yet.*--address/s);
});

test("on its usual port, it leads to the usual node port of a cluster of its name", async () => {
  const admin = {
    url: "http://node-1:9070",
    find: async () => undefined,
    call: async () => ({ cluster_name: "test" }),
  } as unknown as AdminClient;
  const find = (clusterName: string) =>
    findNodeAddressOfCluster(admin, async () => status({ clusterName }));

  expect(await find("test")).toBe("http://node-1:5122");
  await expect(find("other")).rejects.toThrow("belongs to another cluster");
});

test("an admin API that has services, but not this one, is not bypassed", async () => {
  const admin = await serve({ "/stet/cluster": status(), "/stet/cluster/metadata.list": {} });

  const outcome = await runCommand(`nodes list ${admin}`);

  expect(outcome).toMatchObject({ exitCode: 1, calls: [] });
  expect(outcome.noted).toContain('does not answer "nodes.list"');
  expect(outcome.noted).toContain("or upgrade it");
});
