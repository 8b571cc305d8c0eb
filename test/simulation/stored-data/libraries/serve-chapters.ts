/** Serves the chapters of one language with today's library. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { createServer } from "node:http2";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import * as restate from "@restatedev/restate-sdk";
import { ROOT } from "../../../../deploy/packages/places.ts";
import { defineChapters, type Era } from "./chapters.ts";

/** Each language has an object of this name, with a key and a tenant for each chapter. */
export const LANGUAGES = ["TypeScript", "Python"] as const;
export type Language = (typeof LANGUAGES)[number];

export interface ServedChapters extends Disposable {
  readonly url: string;
  /** The folder into which the handlers write. */
  readonly mailbox: string;
}

export async function serveChapters(language: Language, era: Era): Promise<ServedChapters> {
  const mailbox = mkdtempSync(join(tmpdir(), "stet-mailbox-"));
  const { url, stop } = await (language === "Python" ? servePython : serveTypeScript)(era, mailbox);
  const dispose = () => {
    stop();
    rmSync(mailbox, { recursive: true, force: true });
  };
  return { url, mailbox, [Symbol.dispose]: dispose };
}

async function serveTypeScript(era: Era, mailbox: string) {
  const services = defineChapters(era, mailbox);
  const server = createServer(restate.createEndpointHandler({ services, logger: () => {} }));
  await once(server.listen(0, "127.0.0.1"), "listening");
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  return { url, stop: () => server.close() };
}

async function servePython(era: Era, mailbox: string) {
  const python = join(ROOT, ".build", "python", "tools", "bin", "python");
  const words = ["-B", "-m", "hypercorn", "--workers=0", "--bind=127.0.0.1:0", "chapters:app"];
  const env = { ERA: era, MAILBOX: mailbox, PYTHONPATH: join(ROOT, "src", "libraries", "python") };
  const child = spawn(python, words, { cwd: import.meta.dirname, env });
  let output = "";
  const url = await new Promise<string>((resolve, reject) => {
    child.on("error", reject).on("exit", () => reject(new Error(`Hypercorn ended: ${output}`)));
    child.stderr.on("data", (text) => {
      output += text;
      const address = /Running on (\S+) /.exec(output)?.[1];
      if (address !== undefined) resolve(address);
    });
  });
  return { url, stop: () => child.kill("SIGKILL") };
}
