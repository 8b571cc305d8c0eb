import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { runStet } from "../run-stet.ts";
import type { Scenario } from "../scenario.ts";
import type { Stage } from "../stage.ts";

const NAME = "Zürich";

/** A text as editors save it. */
const FORMS: Readonly<Record<string, (text: string) => Buffer>> = {
  "UTF-8": (text) => Buffer.from(text),
  "UTF-8 with a mark": (text) => Buffer.from(`\uFEFF${text}`),
  "UTF-16 with a mark": (text) => Buffer.from(`\uFEFF${text}`, "utf16le"),
  "UTF-16 of the other order": (text) => Buffer.from(`\uFEFF${text}`, "utf16le").swap16(),
  "UTF-16 without a mark": (text) => Buffer.from(text, "utf16le"),
  "lines of Windows": (text) => Buffer.from(text.replaceAll("\n", "\r\n")),
  "lines of old Macs": (text) => Buffer.from(text.replaceAll("\n", "\r")),
  "Windows-1252": (text) => Buffer.from(text, "latin1"),
};

export const scenario: Scenario = {
  says: "configuration and JSON are read as they were saved, or refused with what to do",
  isComparable: false,
  isQuick: true,
  async run(stage) {
    await checkConfiguration(stage);
    await checkBodies(stage);
  },
};

async function checkConfiguration(stage: Stage): Promise<void> {
  const folder = mkdtempSync(join(tmpdir(), "stet-saved-"));
  stage.onClose(() => rmSync(folder, { recursive: true, force: true }));
  const file = join(folder, "stet.toml");
  const dump = async (bytes: Buffer) => {
    writeFileSync(file, bytes);
    return await runStet(undefined, "server", "--config-file", file, "--dump-config");
  };
  const text = `# Saved by hand\ncluster-name = "${NAME}"\n\n[ingress]\nbind-port = 18080\n`;
  for (const [form, save] of Object.entries(FORMS)) {
    const { exitCode, text: printed } = await dump(save(text));
    const isRead = exitCode === 0 && printed.includes(NAME) && printed.includes("18080");
    const isExplained = exitCode === 1 && printed.includes("Save it as UTF-8");
    stage.check(`stet.toml: ${form}`, form === "Windows-1252" ? isExplained : isRead, printed);
  }
  const empty = await dump(Buffer.alloc(0));
  const isRefused = empty.exitCode === 1 && empty.text.includes("is empty");
  stage.check("stet.toml: empty", isRefused, empty.text);
}

async function checkBodies(stage: Stage): Promise<void> {
  const node = await stage.node();
  const uri = await stage.handlers();
  const body = `{\n  "uri": "${uri}",\n  "metadata": { "place": "${NAME}" }\n}\n`;
  for (const [form, save] of Object.entries(FORMS)) {
    const response = await fetch(`${node.admin}/deployments?force=true`, {
      method: "POST",
      headers: { "content-type": "application/json" },
      body: new Uint8Array(save(body)),
    });
    const text = await response.text();
    const isExplained = response.status === 400 && text.includes("Save it as UTF-8");
    stage.check(`JSON: ${form}`, form === "Windows-1252" ? isExplained : response.ok, text);
  }
}
