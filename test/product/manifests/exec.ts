/** `kubectl exec`, with an API server that knows one pod and notes what is to run in it. */
import { execFile } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { isDeepStrictEqual, promisify } from "node:util";

const PODS = "/api/v1/namespaces/default/pods/stet-0";
const POD = {
  apiVersion: "v1",
  kind: "Pod",
  metadata: { name: "stet-0", namespace: "default" },
  spec: { containers: [{ name: "stet", image: "stet" }] },
  status: { phase: "Running" },
};
const ANSWERS: Readonly<Record<string, unknown>> = {
  "/api": { kind: "APIVersions", versions: ["v1"] },
  "/apis": { kind: "APIGroupList", groups: [] },
  "/api/v1": {
    kind: "APIResourceList",
    groupVersion: "v1",
    resources: [
      { name: "pods", singularName: "pod", kind: "Pod", namespaced: true, verbs: ["get"] },
    ],
  },
  [PODS]: POD,
};

/** @throws Error unless it runs in the pod what stands after `--` */
export async function checkExec(kubectl: string, words: readonly string[]): Promise<void> {
  const asked: string[][] = [];
  const server = createServer((request, response) => {
    const { pathname, searchParams } = new URL(request.url ?? "", "http://localhost");
    if (pathname === `${PODS}/exec`) asked.push(searchParams.getAll("command"));
    const answer = ANSWERS[pathname];
    response.writeHead(answer === undefined ? 404 : 200, { "content-type": "application/json" });
    response.end(JSON.stringify(answer ?? {}));
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const { port } = server.address() as AddressInfo;
  const folder = mkdtempSync(join(tmpdir(), "stet-kubectl-"));
  try {
    const configuration = join(folder, "config");
    writeFileSync(configuration, "apiVersion: v1\nkind: Config\n");
    const flags = [`--kubeconfig=${configuration}`, `--server=http://127.0.0.1:${port}`];
    const said = await promisify(execFile)(kubectl, [...flags, ...words]).catch(String);
    const expected = words.slice(words.indexOf("--") + 1);
    if (!asked.some((command) => isDeepStrictEqual(command, expected))) throw new Error(`${said}`);
  } finally {
    server.close();
    server.closeAllConnections();
    rmSync(folder, { recursive: true });
  }
}
