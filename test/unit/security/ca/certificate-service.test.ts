import { expect, test } from "vitest";
import { CertificateService } from "#security/ca/certificate-service";
import { RevocationRegistry } from "#security/ca/revocation-registry";
import {
  FakeClock,
  MemoryDocuments,
  SILENT_LOGGER,
} from "../../../integration/admin/admin-harness.ts";

const clock = { nowMs: () => 1_900_000_000_000, monotonicMs: () => 0 };

/** A desk whose files are in memory. */
function openService(hasForeignCertificate = false) {
  const files = new Map<string, string>();
  const folder = {
    path: "/access",
    pathOf: (file: string) => `/access/${file}`,
    read: (file: string) => files.get(file),
    write: (file: string, text: string) => void files.set(file, text),
  };
  const revoked: string[] = [];
  const service = new CertificateService({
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
  service.open({ revocations, address: () => "http://node-1.test:5122/" });
  return { service, revoked };
}

test("a node becomes the authority once, and not if it has certificates of another one", async () => {
  const { service } = openService();
  await expect(service.invite("node-2", 1_000)).rejects.toThrow('is not on the node "node-1"');
  expect(await service.found()).toEqual({ caFile: "/access/authority", isNew: true });
  expect(await service.found()).toEqual({ caFile: "/access/authority", isNew: false });
  expect((await service.invite("node-2", 1_000)).token).toMatch(/^stet-join_/);

  const { service: foreign } = openService(true);
  expect(await foreign.found()).toEqual({ caFile: "/etc/company.crt", isNew: false });
});

test("a node does not revoke its own certificate, by any of its names", async () => {
  const { service, revoked } = openService();
  await service.found();
  for (const name of ["node-1", "node-1.test", "127.0.0.1"]) {
    await expect(service.revoke(name)).rejects.toThrow("ask another node");
  }
  await service.revoke("node-2");
  expect(revoked).toEqual(["node-2"]);
});

test("revocations are forgotten only beyond the lifetime of certificates", async () => {
  const { service } = openService();
  const time = new FakeClock();
  const revocations = await RevocationRegistry.open({
    documents: new MemoryDocuments(),
    clock: time,
    logger: SILENT_LOGGER,
    onChange: () => undefined,
  });
  service.open({ revocations, address: () => "" });
  for (const name of ["old", "new"]) {
    await service.revoke(name);
    time.timeMs += 60_001;
  }
  const namesOf = (list: readonly { name: string }[]) => list.map(({ name }) => name);

  await expect(service.forgetRevocations(60_000, false)).rejects.toThrow("could work again");
  expect(namesOf(await service.forgetRevocations(60_001, true))).toEqual(["old"]);
  expect(namesOf(service.listRevoked())).toEqual(["old", "new"]);
  expect(namesOf(await service.forgetRevocations(60_001, false))).toEqual(["old"]);
  expect(namesOf(service.listRevoked())).toEqual(["new"]);
});
