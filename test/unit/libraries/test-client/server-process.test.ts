// `make packages` tries the real server. Here a script stands in for a `stet` that does not start.
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { startServerProcess } from "#libraries/test-client/server-process";

let folder: string;

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "stet-path-"));
  vi.stubEnv("PATH", folder);
});

afterEach(() => {
  vi.unstubAllEnvs();
  rmSync(folder, { recursive: true });
});

test("a missing stet is named, with the remedy", async () => {
  await expect(startServerProcess([])).rejects.toThrow(/stet is not on the PATH\. Install Stet/);
});

test("a server that ends at its start is reported with what it has said", async () => {
  const script = '#!/bin/sh\necho "cannot read $2" >&2\nexit 3\n';
  writeFileSync(join(folder, "stet"), script, { mode: 0o755 });

  await expect(startServerProcess(["rules.toml"])).rejects.toThrow(
    "stet test-server has ended with code 3.\ncannot read rules.toml",
  );
});
