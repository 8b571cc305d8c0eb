import { tmpdir } from "node:os";
import { join } from "node:path";
import process from "node:process";
import { expect, test } from "vitest";
import { ServiceProcess } from "#cli/dev/service-process";

test("a service runs, and is ended, where nothing can be noted of it", async () => {
  const service = new ServiceProcess({
    words: [process.execPath, "-e", "setInterval(() => {}, 1_000)"],
    folder: tmpdir(),
    environment: process.env,
    print: () => undefined,
    noteFile: join(import.meta.filename, "stet", "service.json"),
    onEnd: () => undefined,
  });

  await service.start();

  expect(service.isRunning).toBe(true);
  await service.stop();
  expect(service.isRunning).toBe(false);
});
