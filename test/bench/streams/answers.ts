/** Whole answers of a model, which handlers with the SDK stream through the library. */
import { once } from "node:events";
import { createServer } from "node:http2";
import { performance } from "node:perf_hooks";
import { setTimeout as sleep } from "node:timers/promises";
import { type Context, createEndpointHandler, service } from "@restatedev/restate-sdk";
import type { NodeProcess } from "#fixtures/node-process";
import { streamOf } from "#libraries/client/streams";
import { cpuMs } from "../process-usage.ts";
import { follow, token, Writer } from "./clients.ts";

export const ANSWER = { tokens: 500, tokensPerSecond: 50 };
const ANSWERS_AT_ONCE = 50;
/** The answers begin within this time, so that their requests do not arrive in step. */
const SPREAD_MS = 100;

const model = service({
  name: "Model",
  handlers: {
    answer: async (context: Context, name: string) => {
      const stream = streamOf(context, name);
      await stream.run("answer", async ({ append }) => {
        const startMs = performance.now();
        for (let i = 0; i < ANSWER.tokens; i++) {
          const waitMs = startMs + (i * 1_000) / ANSWER.tokensPerSecond - performance.now();
          if (waitMs > 0) await sleep(waitMs);
          append(JSON.parse(token()));
        }
        return "done";
      });
      await stream.close();
    },
  },
});

/** Serves the handler in this process, whose clock the readers have too. Returns its end. */
export async function serveModel(port: number): Promise<() => void> {
  const server = createServer(createEndpointHandler({ services: [model], logger: () => {} }));
  server.on("sessionError", () => {});
  await once(server.listen(port, "127.0.0.1"), "listening");
  return () => server.close();
}

/** The CPU time covers the call, the creation of the stream, and the connection of its reader. */
export async function measureAnswers(node: NodeProcess, title: string) {
  const port = Number(new URL(node.ingress).port);
  const writer = new Writer(port);
  const names = Array.from({ length: ANSWERS_AT_ONCE }, (_, i) => `${title}/${i}`);
  const delaysMs: number[] = [];
  const startCpuMs = cpuMs(node.pid);
  for (const name of names) writer.send("PUT", name, "");
  await writer.idle();
  const readers = await Promise.all(names.map((name) => follow(port, name, delaysMs)));
  for (const name of names) {
    writer.request("POST /Model/answer", JSON.stringify(name));
    await sleep(SPREAD_MS / names.length);
  }
  await Promise.all([writer.idle(), ...readers.map(({ closed }) => closed)]);
  const cpuUs = ((cpuMs(node.pid) - startCpuMs) * 1_000) / names.length;
  writer.close();
  const expected = names.length * ANSWER.tokens;
  if (delaysMs.length !== expected) throw new Error(`${delaysMs.length} of ${expected} arrived`);
  const ends = await Promise.all(names.map((name) => appendsOf(node, name)));
  const total = ends.reduce((sum, each) => sum + each);
  const appendsPerSecond = Math.round((total * ANSWER.tokensPerSecond) / ANSWER.tokens);
  return { cpuUs, delaysMs, appends: total / names.length, appendsPerSecond };
}

/** An offset begins with the number of appends before it. */
async function appendsOf(node: NodeProcess, name: string): Promise<number> {
  const response = await fetch(`${node.ingress}/stet.streams/${name}`, { method: "HEAD" });
  return Number.parseInt(response.headers.get("stream-next-offset") ?? "", 10);
}
