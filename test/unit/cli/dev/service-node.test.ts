import { chmodSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { chooseNodeJs } from "#cli/dev/service-node";

const OWN = "/opt/stet/bin/node";

function pathWith(version: string | undefined): string {
  const folder = mkdtempSync(join(tmpdir(), "stet-node-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  if (version !== undefined) {
    writeFileSync(join(folder, "node"), `#!/bin/sh\necho ${version}\n`);
    chmodSync(join(folder, "node"), 0o755);
  }
  return folder;
}

test.each([
  ["v18.20.4", true],
  ["v22.17.1", true],
  ["v22.18.0", false],
  ["v24.1.0", false],
  [undefined, true],
])("with Node %s here, a service runs with that of Stet: %s", (version, isOwn) => {
  const PATH = pathWith(version);

  const { environment, notice } = chooseNodeJs("npm", { PATH }, OWN);

  expect(environment["PATH"]).toBe(isOwn ? `/opt/stet/bin:${PATH}` : PATH);
  expect(notice !== undefined).toBe(isOwn);
});

test("other programs keep their environment", () => {
  const PATH = pathWith(undefined);

  expect(chooseNodeJs("python", { PATH }, OWN)).toEqual({
    environment: { PATH },
    notice: undefined,
  });
});
