/**
 * Clients of others follow one answer through reloads and a killed handler, and `follow` through
 * killed nodes too. The others may give up then, so they resume from their offsets in the end.
 */
import { deepStrictEqual, ok } from "node:assert";
import type { ChildProcess } from "node:child_process";
import { once } from "node:events";
import { createServer, type ServerResponse } from "node:http";
import { join } from "node:path";
import process from "node:process";
import { createInterface } from "node:readline";
import type { Readable } from "node:stream";
import { findFreePorts } from "#fixtures/free-ports";
import { applyResets, isReset } from "#libraries/page/index";
import { kill, killEachNode, register, type Stage, start, until } from "./stage.ts";

const WORD_MS = 40;

interface Reader {
  readonly name: string;
  /** Ends it, and starts it again at the offset that it has saved. */
  reload(): Promise<void>;
  received(): Promise<readonly unknown[]>;
  close(): Promise<void>;
}

function programReader(name: string, command: readonly string[]): Reader {
  const received: unknown[] = [];
  let offset = "-1";
  const open = (): ChildProcess => {
    const child = start([...command, offset], {}, true);
    createInterface({ input: child.stdout as Readable }).on("line", (line) => {
      const said = JSON.parse(line) as { messages: unknown[]; offset: string };
      received.push(...said.messages);
      offset = said.offset;
    });
    return child;
  };
  let child = open();
  return {
    name,
    reload: async () => {
      await kill(child);
      child = open();
    },
    received: async () => received,
    close: () => kill(child),
  };
}

async function browserReader({ browser, pagesUrl }: Stage, file: string, url: string) {
  const page = await browser.newPage();
  await page.goto(`${pagesUrl}/readers/${file}#${url}`);
  const saved = (member: string) =>
    page.evaluate<unknown[]>(`JSON.parse(sessionStorage.saved ?? "{}").${member} ?? []`);
  return {
    name: `Chromium, ${file}`,
    reload: async () => void (await page.reload()),
    received: () => saved("received"),
    shown: () => saved("shown"),
    close: () => page.close(),
  };
}

/** Talks until it is told to finish. Each word names its request. */
async function startModel(port: number) {
  const open = new Set<ServerResponse>();
  let requests = 0;
  const server = createServer((_, response) => {
    const request = ++requests;
    let word = 0;
    const timer = setInterval(() => {
      if (!response.writableEnded) response.write(`${request}.${word++} `);
    }, WORD_MS);
    open.add(response);
    response.on("close", () => {
      clearInterval(timer);
      open.delete(response);
    });
  });
  await once(server.listen(port, "127.0.0.1").unref(), "listening");
  return open;
}

export async function checkClients(stage: Stage, say: (line: string) => void): Promise<void> {
  const { url } = stage;
  const [port = 0, modelPort = 0] = await findFreePorts(2);
  const requests = await startModel(modelPort);
  const settings = {
    PORT: `${port}`,
    INGRESS_URL: url,
    MODEL_URL: `http://127.0.0.1:${modelPort}`,
  };
  const serve = () => start([process.execPath, join(import.meta.dirname, "handler.ts")], settings);
  let handler = serve();
  await register(stage, port);
  const ask = async <T>(path: string, method = "GET"): Promise<T> => {
    const response = await fetch(url + path, { method });
    if (!response.ok) throw new Error(`${response.status}: ${await response.text()}`);
    return (await response.json()) as T;
  };
  const { path } = await ask<{ path: string }>("/Writer/one/share", "POST");
  const inBrowser = await browserReader(stage, "follow.html", url + path);
  const readers: Reader[] = ["sse", "long-poll"].flatMap((live) => [
    programReader(`JavaScript, ${live}`, [process.execPath, "readers/reader.js", url + path, live]),
    programReader(`Python, ${live}`, ["python3", "readers/reader.py", url + path, live]),
  ]);
  readers.push(await browserReader(stage, "events.html", url + path), inBrowser);
  const goOn = async (after: string, some = readers): Promise<void> => {
    const counts = await Promise.all(some.map(async (each) => (await each.received()).length));
    const count = Math.max(...counts) + 20;
    for (const { name, received } of some) {
      await until(`${name} goes on after ${after}`, async () => (await received()).length > count);
    }
    say(`${some === readers ? "all readers go" : "follow goes"} on after ${after}`);
  };

  await fetch(`${url}/Writer/one/answer/send`, {
    method: "POST",
    headers: { "idempotency-key": "1" },
  });
  await goOn("the start");
  await Promise.all(readers.map((reader) => reader.reload()));
  await goOn("a reload");
  await kill(handler);
  handler = serve();
  await goOn("a killed handler");
  await killEachNode(stage, (after) => goOn(after, [inBrowser]));
  await until("earlier attempts have ended their requests", () => requests.size === 1);
  const finishing = setInterval(() => {
    for (const response of requests) response.end();
  }, 100).unref();
  const answer = await ask<string[]>("/restate/invocation/Writer/one/answer/1/attach");
  clearInterval(finishing);

  const all = await ask<unknown[]>(path);
  ok(all.filter(isReset).length >= 2, "the killed handler and the killed leader leave resets");
  deepStrictEqual([applyResets([], all), await ask(`${path}&view=committed`)], [answer, answer]);
  for (const reader of readers) if (reader !== inBrowser) await reader.reload();
  for (const { name, received } of readers) {
    await until(`${name} has the end`, async () => (await received()).length >= all.length);
    deepStrictEqual(await received(), all, `${name} has a gap or a repeat`);
    say(`${name}: all ${all.length} messages once`);
  }
  deepStrictEqual(await inBrowser.shown(), answer);
  for (const reader of readers) await reader.close();
  await kill(handler);
}
