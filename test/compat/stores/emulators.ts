/** Azurite and fake-gcs-server on loopback, each with one bucket and its variables. */
import { spawn } from "node:child_process";
import { createHmac, randomBytes } from "node:crypto";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { networkInterfaces, tmpdir } from "node:os";
import { join } from "node:path";
import process from "node:process";
import { fileURLToPath } from "node:url";
import { vi } from "vitest";
import { findFreePorts } from "#fixtures/free-ports";

export interface Emulator {
  /** Of the bucket. */
  readonly url: string;
  readonly variables: Readonly<Record<string, string>>;
  stop(): Promise<void>;
}

export const ACCOUNT = "stettests";
export const ACCOUNT_KEY = randomBytes(64).toString("base64");

const PROGRAMS = fileURLToPath(new URL("programs/node_modules/.bin", import.meta.url));

async function start(command: readonly string[], port: number, variables = {}) {
  if (Object.keys(networkInterfaces()).some((name) => name !== "lo")) {
    throw new Error('These tests need a network with loopback alone: run "make stores"');
  }
  const cwd = mkdtempSync(join(tmpdir(), "stet-emulator-"));
  const [program = "", ...words] = command;
  const child = spawn(program, words, {
    cwd,
    env: variables,
    stdio: ["ignore", "ignore", "inherit"],
  });
  const ended = once(child, "close");
  const stop = async () => {
    child.kill("SIGKILL");
    await ended;
    rmSync(cwd, { recursive: true });
  };
  try {
    await vi.waitFor(() => fetch(`http://127.0.0.1:${port}/`), { timeout: 90_000 });
  } catch (error) {
    await stop();
    throw error;
  }
  return stop;
}

/** A SAS token for the whole account. */
export function sasToken(permissions: string): string {
  const [sv, ss, srt, se] = ["2020-12-06", "b", "co", "2100-01-01T00:00:00Z"];
  const text = [ACCOUNT, permissions, ss, srt, "", se, "", "", sv, "", ""].join("\n");
  const sig = createHmac("sha256", Buffer.from(ACCOUNT_KEY, "base64"))
    .update(text)
    .digest("base64");
  return new URLSearchParams({ sv, ss, srt, se, sp: permissions, sig }).toString();
}

export async function startAzurite(): Promise<Emulator> {
  const [port = 0] = await findFreePorts(1);
  const flags = ["--blobHost", "127.0.0.1", "--blobPort", `${port}`, "--inMemoryPersistence"];
  const command = [process.execPath, join(PROGRAMS, "azurite-blob"), ...flags];
  const accounts = { AZURITE_ACCOUNTS: `${ACCOUNT}:${ACCOUNT_KEY}` };
  const stop = await start([...command, "--silent", "--disableTelemetry"], port, accounts);
  const endpoint = `http://127.0.0.1:${port}/${ACCOUNT}`;
  await fetch(`${endpoint}/backups?restype=container&${sasToken("cw")}`, { method: "PUT" });
  const variables = {
    AZURE_STORAGE_ACCOUNT_NAME: ACCOUNT,
    AZURE_STORAGE_ACCOUNT_KEY: ACCOUNT_KEY,
    AZURE_STORAGE_ENDPOINT: endpoint,
    AZURE_ALLOW_HTTP: "true",
  };
  return { url: "az://backups", variables, stop };
}

export async function startFakeGcs(): Promise<Emulator> {
  const [port = 0] = await findFreePorts(1);
  const flags = ["-scheme", "http", "-host", "127.0.0.1", "-port", `${port}`, "-backend", "memory"];
  const stop = await start(
    [join(PROGRAMS, "fake-gcs-server"), ...flags, "-log-level", "error"],
    port,
  );
  const endpoint = `http://127.0.0.1:${port}`;
  await fetch(`${endpoint}/storage/v1/b`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify({ name: "backups" }),
  });
  return { url: "gs://backups", variables: { STORAGE_EMULATOR_HOST: endpoint }, stop };
}
