import { createServer, type Http2ServerRequest, type Http2ServerResponse } from "node:http2";
import type { AddressInfo } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { type Context, createEndpointHandler, service } from "@restatedev/restate-sdk";
import type { Scenario } from "../scenario.ts";

const STEP_MS = 1_500;
const PINGS_MAX = 5;

export const scenario: Scenario = {
  says: "an interval of 0 for checking connections means off, and not all the time",
  isComparable: false,
  isQuick: true,
  async run(stage) {
    const slow = service({
      name: "Slow",
      handlers: {
        work: (context: Context) => context.run("work", () => sleep(STEP_MS, "done")),
      },
    });
    const handler = createEndpointHandler({ services: [slow], logger: () => {} });
    let pings = 0;
    const server = createServer((request: Http2ServerRequest, response: Http2ServerResponse) =>
      handler(request, response),
    );
    server.on("session", (session) => session.on("ping", () => pings++));
    await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
    stage.onClose(() => server.close());
    const settings = { WORKER__INVOKER__HTTP2_KEEP_ALIVE_INTERVAL: "0s" };
    const node = await stage.node({ settings });
    await stage.register(node, `http://127.0.0.1:${(server.address() as AddressInfo).port}`);

    const answer = await stage.call(node, "Slow/work");

    stage.check("a long step ends", answer.text === '"done"', answer);
    stage.check("the connection is left alone meanwhile", pings <= PINGS_MAX, pings);
  },
};
