/** Serves what was written with the official SDK, in the way of a column. */

import { createServer as createHttp1Server } from "node:http";
import { createServer } from "node:http2";

import { createEndpointHandler } from "@restatedev/restate-sdk";
import { createEndpointHandler as createFetchHandler } from "@restatedev/restate-sdk/fetch";
import { createEndpointHandler as createLambdaHandler } from "@restatedev/restate-sdk/lambda";

import { serveGrpc } from "../../../../../src/libraries/endpoint/index.ts";
import { sdkServices } from "../sdk-services.ts";
import type { ServeWay } from "../way.ts";
import { connectBeside } from "./connect-beside.ts";
import { listen } from "./listen.ts";
import { serveFunction } from "./serve-function.ts";
import { type Served, servedAt } from "./served.ts";

/** Serves all SDK services. */
export async function serveSdk(way: ServeWay): Promise<Served> {
  const options = { services: sdkServices, logger: () => {} };
  if (way === "lambda") return await serveFunction("sdk", "1", createLambdaHandler(options));
  if (way === "grpc") {
    const handler = createFetchHandler({ ...options, bidirectional: true });
    const served = await serveGrpc(handler, { port: 0, host: "127.0.0.1" });
    return servedAt(`grpc://127.0.0.1:${served.port}`, () => void served.close());
  }
  const handler = createEndpointHandler(options);
  if (way === "http1") {
    const server = createHttp1Server(handler);
    const uri = `http://127.0.0.1:${await listen(server)}`;
    return servedAt(uri, () => server.close(), { use_http_11: true });
  }
  const server = createServer(handler);
  server.on("sessionError", () => {});
  const uri = `http://127.0.0.1:${await listen(server)}`;
  const close = () => void server.close();
  return way === "http2" ? servedAt(uri, close) : connectBeside(uri, close);
}
