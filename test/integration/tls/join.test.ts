// How a new node gets its certificate, from a server that answers as a node does.
import { mkdtempSync, rmSync } from "node:fs";
import { createServer, type Server } from "node:https";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import { systemClock } from "#cluster";
import { ServerError } from "#core/errors/index";
import { handleJoin } from "#node/ports/join-page";
import { AccessFolder } from "#security/ca/access-folder";
import { CertificateAuthority, type NodeJoinRequest } from "#security/ca/authority";
import { joinWithToken } from "#security/ca/join-cluster";
import { printJoinToken } from "#security/ca/join-token";
import { silentLogger } from "../cluster/log-store/log-harness.ts";

const HOUR_MS = 3_600_000;

let parent: string;
let authority: CertificateAuthority;
let server: Server;
/** What nodes have sent. */
let asked: NodeJoinRequest[];
/** What the next requests get instead of a certificate. */
let refusals: ServerError[];

const optionsFor = (name: string) => ({
  folder: new AccessFolder(join(parent, name)),
  clock: systemClock,
  lifetimeMs: HOUR_MS,
  revokedAtMs: () => undefined,
});

beforeEach(async () => {
  parent = mkdtempSync(join(tmpdir(), "stet-join-"));
  const options = optionsFor("node-1");
  authority = await CertificateAuthority.found(options, { name: "node-1", hosts: ["localhost"] });
  asked = [];
  refusals = [];
  const { folder } = options;
  const own = { cert: folder.read("certificate"), key: folder.read("key") };
  const admit = async (node: NodeJoinRequest): Promise<string> => {
    asked.push(node);
    const refusal = refusals.shift();
    if (refusal !== undefined) throw refusal;
    return await authority.admit(node);
  };
  const connection = { port: "node", localPort: 1, remoteAddress: "127.0.0.1" } as const;
  server = createServer(own, (request, response) => {
    void handleJoin(admit, request, response, connection);
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
});

afterEach(() => {
  server.close();
  rmSync(parent, { recursive: true });
});

function tokenOf({ fingerprint }: CertificateAuthority): string {
  const { port } = server.address() as AddressInfo;
  const { secret } = authority.invite("node-2", HOUR_MS);
  return printJoinToken({ address: `https://127.0.0.1:${port}/`, authority: fingerprint, secret });
}

/** Lets a node join; resolves with its folder. */
async function joinAs(nodeName: string, token: string): Promise<AccessFolder> {
  const folder = new AccessFolder(join(parent, nodeName));
  const { signal } = new AbortController();
  const common = { logger: silentLogger, timeoutMs: 10_000, signal };
  await joinWithToken({ token, folder, nodeName, hosts: ["node-2.test"], ...common });
  return folder;
}

test("a node keeps its private key, and uses a token once", async () => {
  const token = tokenOf(authority);
  const folder = await joinAs("node-2", token);
  await joinAs("node-2", token);

  expect(folder.read("certificate")).toContain("BEGIN CERTIFICATE");
  expect(folder.read("authority")).toBe(authority.certificate.trim() + "\n");
  expect(folder.read("key")).toContain("PRIVATE KEY");
  expect(asked).toHaveLength(1);
  expect(JSON.stringify(asked)).not.toContain("PRIVATE KEY");
});

test("a node that stops before it has its certificate gets it with the next start", async () => {
  const token = tokenOf(authority);
  refusals = [new ServerError("INVALID_ARGUMENT", "The answer got lost")];
  await expect(joinAs("node-2", token)).rejects.toThrow("The answer got lost");
  // The authority has issued it meanwhile.
  await authority.admit(asked[0] as NodeJoinRequest);

  expect((await joinAs("node-2", token)).read("certificate")).toContain("BEGIN CERTIFICATE");
});

test("a node that is starting is asked again", async () => {
  refusals = [new ServerError("NOT_PROVISIONED", "The node is starting")];
  expect((await joinAs("node-2", tokenOf(authority))).read("key")).toBeDefined();
  expect(asked).toHaveLength(2);
});

test("the secret goes to no server of another authority", async () => {
  const other = await CertificateAuthority.found(optionsFor("other"), { name: "other", hosts: [] });
  await expect(joinAs("node-2", tokenOf(other))).rejects.toThrow("belongs to another cluster");
  expect(asked).toEqual([]);
});

test("a token that was cut off is refused with what to do", async () => {
  const token = tokenOf(authority);
  await expect(joinAs("node-2", token.slice(0, -9))).rejects.toThrow("Copy the whole line");
  await expect(joinAs("node-3", token)).rejects.toThrow('is for "node-2"');
});
