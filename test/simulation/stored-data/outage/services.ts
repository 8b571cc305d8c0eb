/** The handlers of the recorded outage. Journals belong to this code, so never change it. */
import { once } from "node:events";
import { createServer } from "node:http2";
import type { AddressInfo, Socket } from "node:net";
import * as restate from "@restatedev/restate-sdk";
import type { Era } from "../libraries/chapters.ts";

/** Each service has a worker of its own, so that their faults stay apart. */
export const WORKERS = ["Mail", "Thumbnail", "Desk"] as const;
export type WorkerName = (typeof WORKERS)[number];

const TIMEOUT_DAYS = 30;
const options = { journalRetention: { days: 36_500 } };

/** Returns about 100 kB of text that compresses well. */
export function documentOf(title: string): string {
  return Array.from({ length: 4_000 }, (_, line) => `${title}, line ${line} of many`).join("\n");
}

const mail = restate.service({
  name: "Mail",
  handlers: { deliver: async (_: restate.Context, number: number) => `sent ${number}` },
  options,
});

function thumbnail(era: Era, crash: () => void) {
  const render = async (context: restate.Context) => {
    const loaded = await context.run("load", () => `loaded ${era}`);
    const rendered = await context.run("render", async () => {
      if (era === "then") await new Promise(() => setTimeout(crash, 200));
      return `rendered ${era}`;
    });
    return `${loaded}, ${rendered}`;
  };
  return restate.service({ name: "Thumbnail", handlers: { render }, options });
}

const desk = restate.object({
  name: "Desk",
  handlers: {
    write: async (context: restate.ObjectContext, text: string) => {
      context.set("text", text);
      return await context.run("copy", () => text);
    },
    read: (context: restate.ObjectContext) => context.get<string>("text"),
    /** The step ends long before its timeout. */
    hurry: (context: restate.ObjectContext) =>
      context.run("quick", () => "in time").orTimeout({ days: TIMEOUT_DAYS }),
    sleep: async (context: restate.ObjectContext) => {
      await context.sleep({ days: TIMEOUT_DAYS });
      return "awake";
    },
  },
  options,
});

export async function serveWorker(name: WorkerName, era: Era) {
  const sockets = new Set<Socket>();
  const crash = () => {
    for (const socket of sockets) socket.destroy();
  };
  const services = [{ Mail: mail, Thumbnail: thumbnail(era, crash), Desk: desk }[name]];
  const server = createServer(restate.createEndpointHandler({ services, logger: () => {} }));
  server.on("connection", (socket) => sockets.add(socket));
  await once(server.listen(0, "127.0.0.1"), "listening");
  const stop = () => {
    server.close();
    crash();
  };
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  return { url, stop, [Symbol.dispose]: stop };
}
