import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { killLeftoverService, recordServiceProcess } from "#cli/dev/leftover";

test("a service that has outlived its command is ended, but only if its port is taken", async () => {
  const folder = mkdtempSync(join(tmpdir(), "stet-leftover-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const file = join(folder, "service.json");
  const command = spawn("sh", ["-c", "sleep 20 & echo; wait"], { detached: true });
  await once(command.stdout, "data");
  recordServiceProcess(file, command.pid ?? 0);
  // Without its owner, the note is that of a `stet dev` that was killed.
  const note = JSON.stringify({ ...JSON.parse(readFileSync(file, "utf8")), owner: undefined });
  command.kill("SIGKILL");
  await once(command, "exit");
  const hasEnded = once(command.stdout, "close");

  const killed = [false, true].map((isPortTaken) => {
    writeFileSync(file, note);
    return killLeftoverService(file, isPortTaken);
  });

  expect(killed).toEqual([false, true]);
  await hasEnded;
});
