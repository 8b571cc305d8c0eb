/** `stet connect` beside handlers, one process for each server that they are to serve. */

import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { fileURLToPath } from "node:url";

import { within } from "../wait.ts";
import { DIAL_IN_SECRET, type Served } from "./served.ts";

const STET = fileURLToPath(new URL("../../../../../src/cli/launcher.js", import.meta.url));
const NAME = "sdk";

/** @param close of the handlers */
export function connectBeside(endpoint: string, close: () => void): Served {
  const connectors: ChildProcess[] = [];
  return {
    uri: `dial-in://${NAME}`,
    registration: {},
    async follow({ ingress, admin }) {
      const words = [endpoint, "--to", new URL(ingress).host, "--admin", admin, "--name", NAME];
      const connector = spawn(STET, ["connect", ...words, "--secret", DIAL_IN_SECRET]);
      connectors.push(connector);
      await within("stet connect to serve", serving(connector));
    },
    close() {
      for (const connector of connectors) connector.kill("SIGTERM");
      close();
    },
  };
}

/** Resolves when the process says so; fails with what it said if it ends before. */
async function serving(connector: ChildProcess): Promise<void> {
  let said = "";
  const { promise, resolve } = Promise.withResolvers<void>();
  for (const output of [connector.stdout, connector.stderr]) {
    output?.on("data", (chunk: Buffer) => {
      said = `${said}${String(chunk)}`.slice(-1_000);
      if (said.includes("serve as")) resolve();
    });
  }
  const ended = once(connector, "exit").then(() => {
    throw new Error(`stet connect has ended: ${said}`);
  });
  await Promise.race([promise, ended]);
}
