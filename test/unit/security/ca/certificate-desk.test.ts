import { expect, test } from "vitest";
import { CertificateDesk } from "#security/ca/certificate-desk";
import type { RevocationRegistry } from "#security/ca/revocation-registry";

const clock = { nowMs: () => 1_900_000_000_000, monotonicMs: () => 0 };

/** A desk whose files are in memory. */
function openDesk(hasForeignCertificate = false) {
  const files = new Map<string, string>();
  const folder = {
    path: "/access",
    pathOf: (file: string) => `/access/${file}`,
    read: (file: string) => files.get(file),
    write: (file: string, text: string) => void files.set(file, text),
  };
  const revoked: string[] = [];
  const desk = new CertificateDesk({
    folder,
    clock,
    lifetimeMs: 60_000,
    nodeName: "node-1",
    hosts: () => ["node-1.test", "127.0.0.1"],
    caFiles: ["/etc/company.crt"],
    hasForeignCertificate,
  });
  const revocations = {
    revokedAtMs: () => undefined,
    revoke: async (name: string) => void revoked.push(name),
  } as unknown as RevocationRegistry;
  desk.open({ revocations, address: () => "http://node-1.test:5122/" });
  return { desk, revoked };
}

test("a node becomes the authority once, and not if it has certificates of another one", async () => {
  const { desk } = openDesk();
  await expect(desk.invite("node-2", 1_000)).rejects.toThrow('is not on the node "node-1"');
  expect(await desk.found()).toEqual({ caFile: "/access/authority", isNew: true });
  expect(await desk.found()).toEqual({ caFile: "/access/authority", isNew: false });
  expect((await desk.invite("node-2", 1_000)).token).toMatch(/^stet-join_/);

  const { desk: foreign } = openDesk(true);
  expect(await foreign.found()).toEqual({ caFile: "/etc/company.crt", isNew: false });
});

test("a node does not revoke its own certificate, by any of its names", async () => {
  const { desk, revoked } = openDesk();
  await desk.found();
  for (const name of ["node-1", "node-1.test", "127.0.0.1"]) {
    await expect(desk.revoke(name)).rejects.toThrow("ask another node");
  }
  await desk.revoke("node-2");
  expect(revoked).toEqual(["node-2"]);
});
