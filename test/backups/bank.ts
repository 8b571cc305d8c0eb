/** Services that move money, written with the official SDK, and served by this process. */
import { once } from "node:events";
import { createServer } from "node:http2";
import type { AddressInfo } from "node:net";
import * as restate from "@restatedev/restate-sdk";

export interface Transfer {
  readonly from: string;
  readonly to: string;
  readonly amount: number;
  /** Counts the transfers of one client. */
  readonly client: string;
}

const account = restate.object({
  name: "Account",
  handlers: {
    add: async (context: restate.ObjectContext, amount: number): Promise<void> => {
      context.set("balance", ((await context.get<number>("balance")) ?? 0) + amount);
    },
  },
});

const client = restate.object({
  name: "Client",
  handlers: {
    count: async (context: restate.ObjectContext): Promise<void> => {
      context.set("count", ((await context.get<number>("count")) ?? 0) + 1);
    },
  },
});

const bank = restate.service({
  name: "Bank",
  handlers: {
    transfer: async (context: restate.Context, transfer: Transfer): Promise<void> => {
      const { from, to, amount } = transfer;
      context.objectSendClient(account, from).add(-amount);
      await context.sleep({ milliseconds: amount });
      await context.objectClient(account, to).add(amount);
      await context.objectClient(client, transfer.client).count();
    },
  },
});

export async function serveBank(): Promise<{ readonly uri: string; close(): void }> {
  // Kills break streams; that is not worth a line each.
  const services = [account, client, bank];
  const server = createServer(restate.createEndpointHandler({ services, logger: () => {} }));
  await once(server.listen(0, "127.0.0.1"), "listening");
  const uri = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  return { uri, close: () => void server.close() };
}
