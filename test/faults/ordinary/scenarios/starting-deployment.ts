import { once } from "node:events";
import { createServer, type Http2ServerRequest, type Http2ServerResponse } from "node:http2";
import type { AddressInfo } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { createEndpointHandler, service } from "@restatedev/restate-sdk";
import { findFreePorts } from "#fixtures/free-ports";
import type { Scenario } from "../scenario.ts";
import type { Stage } from "../stage.ts";

/** A machine that starts with the first request. */
const COLD_MS = 45_000;
const SHORT_COLD_MS = 3_000;
const LISTENS_AFTER_MS = 1_200;

export const scenario: Scenario = {
  says: "a deployment that is just starting can be registered",
  isComparable: true,
  isQuick: true,
  async run(stage) {
    const coldMs = stage.isShort ? SHORT_COLD_MS : COLD_MS;
    const node = await stage.node();
    const [port = 0] = await findFreePorts(1);
    const places = {
      "that listens a little later": startLater(stage, port),
      "whose machine holds the first request": await startCold(stage, "holds", coldMs),
      "whose gateway answers 503 at first": await startCold(stage, "refuses", coldMs),
    };
    await Promise.all(
      Object.entries(places).map(async ([what, uri]) => {
        const answer = await stage.ask(`${node.admin}/deployments`, { uri });
        stage.check(`a deployment ${what}`, answer.status === 201, answer.text.slice(0, 300));
        stage.note(`registration of one ${what}`, answer.ms, "ms");
      }),
    );
  },
};

function handlerOf(name: string) {
  const services = [service({ name, handlers: { greet: async () => "hello" } })];
  return createEndpointHandler({ services, logger: () => {} });
}

function startLater(stage: Stage, port: number): string {
  const server = createServer(handlerOf("Later"));
  const timer = setTimeout(() => server.listen(port, "127.0.0.1"), LISTENS_AFTER_MS);
  stage.onClose(() => {
    clearTimeout(timer);
    server.close();
  });
  return `http://127.0.0.1:${port}`;
}

/** Serves after a while; requests before are held, or refused as a gateway would. */
async function startCold(
  stage: Stage,
  manner: "holds" | "refuses",
  coldMs: number,
): Promise<string> {
  const handler = handlerOf(manner === "holds" ? "Held" : "Refused");
  const warm = sleep(coldMs, undefined, { ref: false });
  let isWarm = false;
  warm.then(
    () => {
      isWarm = true;
    },
    () => {},
  );
  const answer = async (request: Http2ServerRequest, response: Http2ServerResponse) => {
    if (manner === "holds") await warm;
    if (isWarm) return handler(request, response);
    response.writeHead(503);
    response.end("starting");
  };
  const server = createServer((request, response) => void answer(request, response));
  await once(server.listen(0, "127.0.0.1"), "listening");
  stage.onClose(() => server.close());
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}
