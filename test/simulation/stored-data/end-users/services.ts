/** The handlers of the recorded end users. Journals belong to this code, so never change it. */
import { once } from "node:events";
import { createServer } from "node:http2";
import type { AddressInfo } from "node:net";
import * as restate from "@restatedev/restate-sdk";
import { z } from "zod";

export const VISIT_WAIT_MS = 3_600_000;

const FOR_EVER = { days: 36_500 };
const options = { idempotencyRetention: FOR_EVER, journalRetention: FOR_EVER };

const shop = restate.service({
  name: "Shop",
  handlers: {
    order: restate.handlers.handler(
      {
        metadata: { "stet.tool": "order", "stet.tool.once": "true" },
        input: restate.serde.schema(z.object({ city: z.string() })),
      },
      async (context: restate.Context): Promise<string> => context.request().id,
    ),
  },
  options,
});

const room = restate.object({
  name: "Room",
  handlers: { enter: async (context: restate.ObjectContext) => `entered ${context.key}` },
  options,
});

const guest = restate.service({
  name: "Guest",
  handlers: {
    /** Sleeps beyond the recording, and then returns each room's answer or error code. */
    visit: async (context: restate.Context, keys: readonly string[]) => {
      await context.sleep(VISIT_WAIT_MS);
      const answers = [];
      for (const key of keys) {
        const entering = context.objectClient(room, key).enter();
        answers.push(await entering.map((answer, refusal) => answer ?? refusal?.code));
      }
      return answers;
    },
  },
  options,
});

export async function serveShop(): Promise<Disposable & { readonly url: string }> {
  const services = [shop, room, guest];
  const server = createServer(restate.createEndpointHandler({ services, logger: () => {} }));
  await once(server.listen(0, "127.0.0.1"), "listening");
  const { port } = server.address() as AddressInfo;
  return { url: `http://127.0.0.1:${port}`, [Symbol.dispose]: () => void server.close() };
}
