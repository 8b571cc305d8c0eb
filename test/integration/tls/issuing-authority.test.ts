// A node with files as cert-manager writes them: `ca.crt` has no root. Needs the built server.
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { type Issued, issueCertificate } from "#fixtures/company-certificates";
import { NodeProcess } from "#fixtures/node-process";
import { runBuilt } from "#fixtures/run-built";

test("a node trusts the issuing authority, and says that its certificate is for servers only", async () => {
  const folder = mkdtempSync(join(tmpdir(), "stet-issuing-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const write = (name: string, content: string | Buffer) => {
    writeFileSync(join(folder, name), content);
    return join(folder, name);
  };
  const root = await issueCertificate("Root", { isAuthority: true });
  const by = await issueCertificate("Issuing", { by: root, isAuthority: true });
  const filesOf = ({ name, cert, key }: Issued) => ({
    STET_TLS__CERT_FILE: write(`${name}.crt`, by.cert + cert),
    STET_TLS__KEY_FILE: write(`${name}.key`, key.export({ type: "pkcs8", format: "der" })),
    STET_TLS__CA_FILES: write("ca.crt", by.cert),
  });
  const own = await issueCertificate("node.internal", { by, purposes: ["serverAuth"] });
  const tool = await issueCertificate("ada.internal", { by, purposes: ["clientAuth"] });
  const node = await NodeProcess.start({
    settings: {
      ...filesOf(own),
      TLS__MODE: "require",
      TLS__REQUIRE_CLIENT_AUTH: "true",
      TLS__ALLOWED_SUBJECT_NAMES: "*.internal",
    },
  });
  onTestFinished(() => node.dispose());

  const words = ["cluster", "health", "--address", node.node.replace("http:", "https:")];
  const env = filesOf(tool);
  const health = async () => {
    const { stdout, stderr } = await runBuilt(words, { env });
    return stdout + stderr;
  };

  await expect
    .poll(health, { interval: 300 })
    .toMatch(/will not accept the certificate.*INVALID_PURPOSE/s);
});
