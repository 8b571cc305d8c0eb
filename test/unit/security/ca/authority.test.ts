import { X509Certificate } from "node:crypto";
import { beforeEach, expect, test } from "vitest";
import type { AccessFolder } from "#security/ca/access-folder";
import { CertificateAuthority } from "#security/ca/authority";
import { createCertificateRequest, generatePrivateKeyPem } from "#security/ca/x509";

const DAY_MS = 86_400_000;
const HOUR_MS = 3_600_000;
const START_MS = Date.parse("2030-01-01T00:00:00Z");

let nowMs: number;
let files: Map<string, string>;
let revoked: Map<string, number>;
let authority: CertificateAuthority;

const options = {
  folder: {
    path: "",
    pathOf: (file) => file,
    read: (file) => files.get(file),
    write: (file, text) => void files.set(file, text),
  } satisfies AccessFolder,
  clock: { nowMs: () => nowMs, monotonicMs: () => nowMs },
  lifetimeMs: 30 * DAY_MS,
  revokedAtMs: (name: string) => revoked.get(name),
};

beforeEach(async () => {
  nowMs = START_MS;
  files = new Map();
  revoked = new Map();
  authority = await CertificateAuthority.found(options, {
    name: "node-1",
    hosts: ["node-1.test", "::1"],
  });
});

/** What a new node says, with a key of its own. */
async function introduce(secret: string, name = "node-2") {
  const request = await createCertificateRequest(generatePrivateKeyPem(), name);
  return { secret, name, hosts: ["node-2.test"], request };
}

test("its node gets a certificate for its names, as server and client", () => {
  const certificate = new X509Certificate(files.get("certificate") ?? "");
  const root = new X509Certificate(authority.certificate);
  expect(certificate.verify(root.publicKey) && certificate.checkIssued(root)).toBe(true);
  expect(certificate.subject).toBe("CN=node-1");
  expect(certificate.subjectAltName).toBe("DNS:node-1.test, IP Address:0:0:0:0:0:0:0:1");
  expect(certificate.keyUsage).toEqual(["1.3.6.1.5.5.7.3.1", "1.3.6.1.5.5.7.3.2"]);
  expect(Date.parse(certificate.validTo)).toBe(START_MS + 30 * DAY_MS);
});

test("a tool gets one that is for clients only", async () => {
  const request = await createCertificateRequest(generatePrivateKeyPem(), "node-1");
  const certificate = new X509Certificate(await authority.certifyTool("ada", request));
  expect([certificate.subject, certificate.keyUsage]).toEqual(["CN=ada", ["1.3.6.1.5.5.7.3.2"]]);
});

test("a join token works once, for the node and the time that it is for", async () => {
  const { secret } = authority.invite("node-2", HOUR_MS);
  await expect(authority.admit(await introduce(secret, "node-3"))).rejects.toThrow(
    'is for "node-2", and this node is "node-3"',
  );
  const node = await introduce(secret);
  expect(new X509Certificate(await authority.admit(node)).subject).toBe("CN=node-2");
  // Its answer got lost.
  expect(new X509Certificate(await authority.admit(node)).subject).toBe("CN=node-2");
  await expect(authority.admit(await introduce(secret))).rejects.toThrow("Another node has used");

  const late = authority.invite("node-2", HOUR_MS);
  nowMs += HOUR_MS;
  await expect(authority.admit(await introduce(late.secret))).rejects.toThrow("has expired");
  await expect(authority.admit(await introduce("guessed"))).rejects.toThrow("unknown");
});

test("of two nodes with the same join token, one gets in", async () => {
  const { secret } = authority.invite("node-2", HOUR_MS);
  const nodes = [await introduce(secret), await introduce(secret)];
  const ends = await Promise.allSettled(nodes.map((node) => authority.admit(node)));
  expect(ends.map(({ status }) => status).sort()).toEqual(["fulfilled", "rejected"]);
});

test("a request has to prove that its sender has the key, and names are host names", async () => {
  const { secret } = authority.invite("node-2", HOUR_MS);
  const node = await introduce(secret);
  const damaged = node.request.replace(/.{8}(?=\n-----END)/, "AAAAAAAA");
  await expect(authority.admit({ ...node, request: damaged })).rejects.toThrow("no certificate");
  const hosts = ["node-2.test", "a b"];
  await expect(authority.admit({ ...node, hosts })).rejects.toThrow('"a b" is neither');
});

test("a certificate is renewed with its key and names, until it expires or is revoked", async () => {
  const first = files.get("certificate") ?? "";
  nowMs += 25 * DAY_MS;
  const renewed = new X509Certificate(await authority.renew(first));
  const before = new X509Certificate(first);
  expect(renewed.publicKey.equals(before.publicKey)).toBe(true);
  expect(renewed.subjectAltName).toBe(before.subjectAltName);
  expect(Date.parse(renewed.validTo)).toBe(nowMs + 30 * DAY_MS);

  revoked.set("node-1", nowMs);
  await expect(authority.renew(String(renewed))).rejects.toThrow('of "node-1" is revoked');
  revoked.clear();
  nowMs += 30 * DAY_MS + 1;
  await expect(authority.renew(String(renewed))).rejects.toThrow("has expired");
  // Its own node may have been off for long.
  expect(Date.parse(new X509Certificate(await authority.renew(first)).validTo)).toBeGreaterThan(
    nowMs,
  );

  const other = await CertificateAuthority.found(options, { name: "node-1", hosts: [] });
  await expect(other.renew(first)).rejects.toThrow("Another authority");
});

test.each(["node-2", "node-2.test"])(
  "a node gets a valid one after %s was revoked",
  async (name) => {
    revoked.set(name, nowMs);
    const { secret } = authority.invite("node-2", HOUR_MS);
    const certificate = new X509Certificate(await authority.admit(await introduce(secret)));
    expect(Date.parse(certificate.validFrom)).toBeGreaterThan(nowMs);
  },
);
