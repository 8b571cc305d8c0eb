/** Handlers whose contents go everywhere that a server stores something. */

import { createServer, type Http2Server } from "node:http2";
import * as restate from "@restatedev/restate-sdk";
import { findFreePorts } from "#fixtures/free-ports";
import { perFile } from "#fixtures/per-file";

const vault = restate.object({
  name: "Vault",
  handlers: {
    put: async (context: restate.ObjectContext, secret: string) => {
      const before = (await context.get<string>("secret")) ?? "nothing";
      const step = await context.run("step", () => `${secret}-step`);
      context.set("secret", `${secret}-state`);
      const echoed = await context.serviceClient(echo).say(`${secret}-call`);
      return { before, step, echoed };
    },
    read: async (context: restate.ObjectContext) => (await context.get<string>("secret")) ?? null,
  },
});

const echo = restate.service({
  name: "Echo",
  handlers: {
    say: async (_: restate.Context, text: string) => text,
    headers: async (context: restate.Context) => context.request().headers.get("x-secret") ?? null,
    together: restate.handlers.handler(
      { metadata: { "stet.batch": "max=3, max-wait=1d" } },
      async (_: restate.Context, texts: string[]) =>
        texts.map((text) => `${text}-of-${texts.length}`),
    ),
    inBatch: (context: restate.Context, text: string): Promise<string[]> =>
      context.serviceClient(echo).together([text]),
    fail: async (_: restate.Context, text: string) => {
      throw new restate.TerminalError(`${text}-failure`, { errorCode: 418 });
    },
    stumble: async (context: restate.Context, text: string) => {
      const id = context.request().id;
      if (stumbled.has(id)) return text;
      stumbled.add(id);
      throw new Error(`${text}-stumbled`);
    },
    refuse: async (_: restate.Context, text: string) => {
      throw new Error(text);
    },
    wait: async (context: restate.Context, _: string) => {
      const { id, promise } = context.awakeable<string>();
      await context.run("tell", () => void waiting.push(id));
      return promise;
    },
  },
});

const flow = restate.workflow({
  name: "Flow",
  handlers: {
    run: async (context: restate.WorkflowContext) => context.promise<string>("word").get(),
    say: async (context: restate.WorkflowSharedContext, word: string) => {
      await context.promise<string>("word").resolve(word);
    },
  },
});

/** Invocations whose first attempt has failed. */
const stumbled = perFile(new Set<string>());

/** Ids of awakeables that handlers wait for. */
export const waiting = perFile<string[]>([]);

export interface Deployment {
  readonly url: string;
  close(): void;
}

export async function serveServices(): Promise<Deployment> {
  // Another test file may have run in this process.
  waiting.length = 0;
  stumbled.clear();
  const [port = 0] = await findFreePorts(1);
  const services = [vault, echo, flow];
  const server: Http2Server = createServer(
    restate.createEndpointHandler({ services, logger: () => undefined }),
  );
  await new Promise<void>((resolve) => {
    server.listen(port, "127.0.0.1", resolve);
  });
  return { url: `http://127.0.0.1:${port}`, close: () => server.close() };
}
