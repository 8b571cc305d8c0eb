// Chains and files of other authorities: what is read, whom a node trusts, and what it reports.
import { X509Certificate } from "node:crypto";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, describe, expect, onTestFinished, test, vi } from "vitest";
import { NOOP_CONDITIONS } from "#base/conditions";
import type { Logger } from "#base/logger";
import type { Conditions } from "#core/conditions/condition-table";
import { type Issued, issueCertificate, type Order } from "#fixtures/company-certificates";
import { NodeCertificates } from "#security/tls/certificates";
import { readTlsCredentials } from "#security/tls/credentials";
import { type SelfCheckOptions, watchOwnCertificateAcceptance } from "#security/tls/self-check";

const folder = mkdtempSync(join(tmpdir(), "company-certificates-"));
afterAll(() => rmSync(folder, { recursive: true }));

const authority = (name: string, order: Order = {}) =>
  issueCertificate(name, { isAuthority: true, days: [-100, 3_650], ...order });
const nodeOf = (by: Issued, order: Order = {}) =>
  issueCertificate("node.internal", { by, ...order });
const root = await authority("Root");
const issuing = await authority("Issuing", { by: root });
const sibling = await authority("Sibling", { by: root });
const node = await nodeOf(issuing);

type Content = string | Buffer;
const keyOf = ({ key }: Issued) => key.export({ type: "pkcs8", format: "pem" }) as string;
const binaryOf = ({ cert }: Issued) => new X509Certificate(cert).raw;

function save(own: Issued, contents: { cert?: Content; key?: Content; ca?: Content } = {}) {
  const { cert = own.cert, key = keyOf(own), ca = root.cert } = contents;
  const write = (name: string, content: Content) => {
    writeFileSync(join(folder, name), content);
    return join(folder, name);
  };
  return {
    certFile: write("tls.crt", cert),
    keyFile: write("tls.key", key),
    caFiles: [write("ca.crt", ca)],
  };
}

/** Opens the files as a node does at its start. */
async function start(files: ReturnType<typeof save>, changes: Partial<SelfCheckOptions> = {}) {
  const found: Record<string, string | undefined> = {};
  const conditions: Conditions = {
    ...NOOP_CONDITIONS,
    replace: (code, [finding]) => {
      found[code] = finding?.detail;
    },
    report: (code, finding) => {
      found[code] = finding?.detail;
    },
  };
  const warnings: string[] = [];
  const quiet = () => undefined;
  const warn = (text: string) => void warnings.push(text);
  const logger: Logger = { error: quiet, warn, info: quiet, debug: quiet, child: () => logger };
  const options = { files, refreshIntervalMs: 3_600_000, logger, conditions };
  const certificates = new NodeCertificates(options);
  onTestFinished(() => certificates.close());
  await watchOwnCertificateAcceptance(certificates, {
    ...options,
    mode: "require",
    requiresCertificate: true,
    allowedNames: { nodes: ["*.internal"], tools: [] },
    host: undefined,
    variables: {},
    ...changes,
  });
  return { certificates, found, warnings };
}

const refusalOf = async (...given: Parameters<typeof start>) =>
  (await start(...given)).found["CERTIFICATE_NOT_ACCEPTED"];

describe("files", () => {
  const chain = node.cert + issuing.cert;
  const comment = Buffer.from("# Soci\xe9t\xe9 Exemple\n", "latin1");

  test.each<[string, Parameters<typeof save>[1]]>([
    ["a chain in reverse order", { cert: issuing.cert + node.cert }],
    ["a binary chain", { cert: Buffer.concat([binaryOf(node), binaryOf(issuing)]) }],
    ["a binary key", { key: node.key.export({ type: "pkcs8", format: "der" }) }],
    ["a binary key in the older form", { key: node.key.export({ type: "sec1", format: "der" }) }],
    ["key and chain together", { cert: keyOf(node) + chain, key: chain + keyOf(node) }],
    ["a comment in Latin-1", { ca: Buffer.concat([comment, Buffer.from(root.cert)]) }],
    ["a comment without a line break", { ca: `# Root${root.cert}` }],
    [
      "an authority that is commented out",
      { ca: sibling.cert.replace(/^(?=.)/gm, "# ") + root.cert },
    ],
    ["the Base64 of a Kubernetes secret", { cert: btoa(chain), key: btoa(keyOf(node)) }],
    ["line breaks as in JSON", { cert: JSON.stringify(chain), key: JSON.stringify(keyOf(node)) }],
    ["indented lines", { ca: root.cert.replace(/^/gm, "  ") }],
  ])("may have %s", (_, contents) => {
    const expected = readTlsCredentials(save(node, { cert: chain }));
    expect(readTlsCredentials(save(node, { cert: chain, ...contents }))).toEqual(expected);
  });

  const secret = { type: "pkcs8", format: "der", cipher: "aes-256-cbc", passphrase: "x" } as const;
  test.each<[Parameters<typeof save>[1], RegExp]>([
    [{ key: node.key.export(secret) }, /tls\.key" is encrypted/],
    [{ key: node.cert }, /"tls\.key-file" has no private key.*tls\.key". It has only CERTIFICATE/],
    [{ key: Buffer.from([0xfe, 1, 2]) }, /"tls\.key-file" has no private key.*none as PEM or DER/],
    [{ ca: root.cert.slice(0, 200) }, /"tls\.ca-files".*ca\.crt". It is damaged or cut off/],
    [{ cert: Buffer.from("308204000201033082", "hex") }, /PKCS #12. Convert it: openssl pkcs12/],
    [{ ca: root.cert.replaceAll("CERTIFICATE", "PKCS7") }, /PKCS #7. Convert it: openssl pkcs7/],
  ])("that cannot be used are named with their form: %#", (contents, refusal) => {
    expect(() => readTlsCredentials(save(node, contents))).toThrow(refusal);
  });

  test.each([
    ["cut off", issuing.cert + sibling.cert.slice(0, 200)],
    ["TRUSTED", (issuing.cert + sibling.cert).replaceAll("CERTIFICATE", "TRUSTED CERTIFICATE")],
  ])("with further certificates that are %s still let the node start", async (reason, ca) => {
    const { certificates, warnings } = await start(save(node, { ca }));

    expect(certificates.current.ca).toEqual([issuing.cert]);
    expect(warnings).toEqual([expect.stringMatching(`only 1 of the 2 .*ca.crt.*${reason}`)]);
  });

  test("that are cut off while the node runs are named in its log, once", async () => {
    const { certificates, warnings } = await start(save(node, { ca: issuing.cert + sibling.cert }));

    save(node, { ca: issuing.cert + sibling.cert.slice(0, 200) });
    certificates.refresh();
    certificates.refresh();

    expect(warnings).toEqual([expect.stringMatching("only 1 of the 2 .*ca.crt.*cut off")]);
  });

  test("that are damaged while the node runs cost it no authority", async () => {
    const ca = issuing.cert + sibling.cert;
    const { certificates, found } = await start(save(node, { ca }));

    save(node, { ca: issuing.cert + sibling.cert.replace(/\n./, "\n!") });
    certificates.refresh();

    expect(certificates.current.ca).toEqual([ca]);
    expect(found["CERTIFICATE_UNREADABLE"]).toMatch(/Certificate 2 of "tls.ca-files" is damaged/);
  });
});

describe("nodes accept each other", () => {
  test.each([
    ["the issuing authority", node.cert, issuing.cert],
    [
      "the issuing authority, with the whole chain",
      root.cert + node.cert + issuing.cert,
      issuing.cert,
    ],
    ["the root, with the chain", node.cert + issuing.cert, root.cert],
    ["both", node.cert, root.cert + issuing.cert],
  ])("if they trust %s", async (_, cert, ca) => {
    const { found, warnings } = await start(save(node, { cert, ca }));

    expect([found, warnings]).toEqual([{}, []]);
  });

  test("as servers only, unless they ask for certificates", async () => {
    const files = save(await nodeOf(root, { purposes: ["serverAuth"] }));

    expect(await refusalOf(files, { requiresCertificate: false })).toBeUndefined();
    expect(await refusalOf(files)).toMatch(/INVALID_PURPOSE.*serverAuth,clientAuth/);
  });

  test("under a host name that the certificate has", async () => {
    const files = save(node, { ca: issuing.cert });
    const open = { requiresCertificate: false, allowedNames: { nodes: [], tools: [] } };

    for (const host of ["node.internal", "::1", "[::1]"]) {
      expect(await refusalOf(files, { ...open, host })).toBeUndefined();
    }
    expect(await refusalOf(files, { ...open, host: "other.internal" })).toContain("other.internal");
  });
});

describe("a node says that others will refuse it", () => {
  test("if an intermediate certificate is missing, until the file has it", async () => {
    const { certificates, found } = await start(save(node));
    expect(found["CERTIFICATE_NOT_ACCEPTED"]).toContain("add the intermediate certificates");

    save(node, { cert: node.cert + issuing.cert });
    certificates.refresh();
    await expect.poll(() => found["CERTIFICATE_NOT_ACCEPTED"]).toBeUndefined();
  });

  test("if it trusts another issuing authority of the same root", async () => {
    const files = save(node, { cert: node.cert + issuing.cert + root.cert, ca: sibling.cert });
    expect(await refusalOf(files)).toContain("leads to no trusted authority");
  });

  test.each<[string, Order, string]>([
    ["has expired", { days: [-9, -1] }, "CERT"],
    ["is for servers only", { purposes: ["serverAuth"] }, "serverAuth,clientAuth"],
    ["is no authority", { isAuthority: false }, "INVALID_PURPOSE"],
  ])("if the issuer that it trusts %s", async (_, order, reason) => {
    const issuer = await authority("Limited", { by: root, ...order });
    expect(await refusalOf(save(await nodeOf(issuer), { ca: issuer.cert }))).toContain(reason);
  });

  test.each<[string, Order, string]>([
    ["node.internal", { days: [1, 90] }, "CERT_NOT_YET_VALID"],
    ["node.internal", { purposes: ["clientAuth"] }, "INVALID_PURPOSE"],
    ["node.example", {}, "tls.allowed-subject-names has no pattern"],
  ])("with a certificate for %s and %j", async (name, order, reason) => {
    const own = await issueCertificate(name, { by: root, ...order });
    expect(await refusalOf(save(own))).toContain(reason);
  });

  test.each([
    ["as they were", {}],
    ["unreadable", { key: "" }],
  ])("once the issuing authority that it trusts expires, with files %s", async (_, contents) => {
    const ending = await authority("Ending", { by: root, days: [-1, 2] });
    const own = await nodeOf(ending);
    const { certificates, found } = await start(save(own, { ca: ending.cert }));
    expect(found["CERTIFICATE_NOT_ACCEPTED"]).toBeUndefined();

    save(own, { ca: ending.cert, ...contents });
    vi.setSystemTime(Date.now() + 3 * 86_400_000);
    try {
      certificates.refresh();
    } finally {
      vi.useRealTimers();
    }
    await expect.poll(() => found["CERTIFICATE_NOT_ACCEPTED"]).toContain("no trusted authority");
  });

  test("only in its log while other nodes use no TLS", async () => {
    const { found, warnings } = await start(save(node), {
      mode: "allow",
      requiresCertificate: false,
    });

    expect([found, warnings]).toEqual([{}, [expect.stringContaining("would not accept")]]);
  });
});

describe("the warning of an end", () => {
  const endOf = async (files: ReturnType<typeof save>) =>
    (await start(files)).found["CERTIFICATE_EXPIRES"];
  const until = ({ cert }: Issued) =>
    `valid until ${new X509Certificate(cert).validToDate.toISOString()}`;

  test.each([
    [0, 1, false],
    [-0.7, 0.3, false],
    [-0.85, 0.15, true],
    [-60, 30, false],
    [-350, 15, false],
    [-352, 13, true],
    [-9, -1, true],
  ])("for a certificate from day %d until day %d is %s", async (from, to, isDue) => {
    const own = await nodeOf(root, { days: [from, to] });
    expect(await endOf(save(own))).toBe(isDue ? until(own) : undefined);
  });

  test("names the first end in the chain and among the authorities", async () => {
    const ending = await authority("Ending", { by: root, days: [0, 2] });
    const own = await nodeOf(ending);
    const warning = `the authority CN=Ending is ${until(ending)}`;

    expect(await endOf(save(own, { cert: own.cert + ending.cert }))).toBe(warning);
    const later = await nodeOf(root, { days: [-360, 5] });
    expect(await endOf(save(later, { ca: root.cert + ending.cert }))).toBe(warning);
  });

  test("leaves out an authority of the past that the node does not need", async () => {
    const past = await authority("Past", { days: [-900, -1] });
    expect(await endOf(save(node, { ca: past.cert + issuing.cert }))).toBeUndefined();
  });
});
