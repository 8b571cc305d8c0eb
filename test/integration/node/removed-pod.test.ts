import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import type { Logger } from "#base/logger";
import { PodRemoval } from "#node/removed-pod";

test("a pod's volume is named for deletion only once all its nodes are removed", async () => {
  const folder = mkdtempSync(join(tmpdir(), "stet-removed-"));
  vi.stubEnv("TMPDIR", folder);
  onTestFinished(() => {
    vi.unstubAllEnvs();
    rmSync(folder, { recursive: true });
  });
  const lines: string[] = [];
  const logger = { warn: (line: string) => lines.push(line) } as unknown as Logger;

  for (const index of [1, 2]) {
    const node = PodRemoval.of({ POD_NAME: "p", POD_VOLUME_CLAIM: "c" }, { index, count: 2 });
    expect(node?.isMarked).toBe(false);
    node?.mark();
    await node?.wait(logger, Promise.resolve());
  }

  expect(lines.map((line) => line.includes("kubectl delete pvc c"))).toEqual([false, true]);
});
