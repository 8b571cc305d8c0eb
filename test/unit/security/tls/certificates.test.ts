import { createPrivateKey, X509Certificate } from "node:crypto";
import { copyFileSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { NOOP_CONDITIONS } from "#base/conditions";
import type { Logger } from "#base/logger";
import { NodeCertificates } from "#security/tls/certificates";
import { readTlsCredentials } from "#security/tls/credentials";

const FIXTURES = join(import.meta.dirname, "../../../fixtures/certificates");
const quiet = () => undefined;
const logger: Logger = {
  error: quiet,
  warn: quiet,
  info: quiet,
  debug: quiet,
  child: () => logger,
};

let folder: string;
let files: { certFile: string; keyFile: string; caFiles: string[] };

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "certificates-"));
  files = {
    certFile: join(folder, "node.crt"),
    keyFile: join(folder, "node.key"),
    caFiles: [join(folder, "ca.crt")],
  };
  use("node");
  copyFileSync(join(FIXTURES, "ca.crt"), join(folder, "ca.crt"));
});

afterEach(() => rmSync(folder, { recursive: true }));

function use(name: string): void {
  copyFileSync(join(FIXTURES, `${name}.crt`), files.certFile);
  copyFileSync(join(FIXTURES, `${name}.key`), files.keyFile);
}

describe("the files of a certificate", () => {
  test.each([
    ["with a byte order mark", (pem: string) => Buffer.from(`\ufeff${pem}`)],
    ["in UTF-16, as some editors save", (pem: string) => Buffer.from(`\ufeff${pem}`, "utf16le")],
    ["with lines of Windows", (pem: string) => Buffer.from(pem.replaceAll("\n", "\r\n"))],
    ["with text before it", (pem: string) => Buffer.from(`Issuer: Stet test\n${pem}`)],
  ])("are read %s", (_, save) => {
    const expected = readTlsCredentials(files);
    for (const file of [files.certFile, files.keyFile, files.caFiles[0] ?? ""]) {
      writeFileSync(file, save(readFileSync(file, "utf8")));
    }
    expect(readTlsCredentials(files)).toEqual(expected);
  });

  test("may hold a single certificate in its binary form", () => {
    const expected = readTlsCredentials(files);
    writeFileSync(files.certFile, new X509Certificate(readFileSync(files.certFile)).raw);
    expect(readTlsCredentials(files)).toEqual(expected);
  });

  test("are refused with what is wrong with them", () => {
    copyFileSync(join(FIXTURES, "operator.key"), files.keyFile);
    expect(() => readTlsCredentials(files)).toThrow("is not that of the certificate");

    const key = createPrivateKey(readFileSync(files.keyFile));
    const secret = {
      type: "pkcs8",
      format: "pem",
      cipher: "aes-256-cbc",
      passphrase: "x",
    } as const;
    writeFileSync(files.keyFile, key.export(secret));
    expect(() => readTlsCredentials(files)).toThrow("Save it without a passphrase");

    writeFileSync(files.certFile, "");
    expect(() => readTlsCredentials(files)).toThrow(
      /"tls\.cert-file" has no certificate.*node\.crt/,
    );
    rmSync(files.certFile);
    expect(() => readTlsCredentials(files)).toThrow(/Cannot read "tls\.cert-file".*ENOENT/);
  });
});

test("a new certificate is used while the node runs, and a broken one is not", async () => {
  const conditions: string[] = [];
  const certificates = new NodeCertificates({
    files,
    refreshIntervalMs: 5,
    logger,
    conditions: { ...NOOP_CONDITIONS, report: (code) => void conditions.push(code) },
  });
  const seen: (string | undefined)[] = [];
  certificates.follow(({ cert }) => seen.push(cert && new X509Certificate(cert).subject));
  expect(seen).toEqual(["CN=node-1.stet.test"]);

  writeFileSync(files.certFile, "half wr");
  await expect.poll(() => conditions).toContain("CERTIFICATE_UNREADABLE");
  expect(seen).toHaveLength(1);

  use("operator");
  await expect.poll(() => seen).toEqual(["CN=node-1.stet.test", "CN=ada.ops.test"]);
  certificates.close();
});
