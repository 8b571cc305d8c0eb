import { spawnSync } from "node:child_process";
import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import process from "node:process";
import { expect, test } from "vitest";
import { OTHER_UNIX, operatingSystem } from "#async/operating-system";

const hasLsof = spawnSync("lsof", ["-v"]).error === undefined;

test.for(["127.0.0.1", undefined])(
  "a port on the address %s is found with its process",
  async (host, { onTestFinished }) => {
    const server = createServer().listen(0, host);
    onTestFinished(() => void server.close());
    await once(server, "listening");
    const { port } = server.address() as AddressInfo;

    for (const system of hasLsof ? [operatingSystem, OTHER_UNIX] : [operatingSystem]) {
      const found = await system.listeners(({ id }) => id === process.pid);
      expect(found).toContainEqual(expect.objectContaining({ port, folder: process.cwd() }));
      expect(await system.listeners(() => false)).toEqual([]);
    }
  },
);
