// The services with the official SDK over gRPC, as a process: `node sdk-grpc.ts PORT`.
import process from "node:process";
import { createEndpointHandler } from "@restatedev/restate-sdk/fetch";
import { serveGrpc } from "#libraries/endpoint/index";
import { SDK_SERVICES } from "./sdk-services.ts";
import { serveParent } from "./services.ts";

const port = Number(process.argv[2]);
const handler = createEndpointHandler({
  services: SDK_SERVICES,
  bidirectional: true,
  logger: () => {},
});
await serveGrpc(handler, { port, host: "127.0.0.1" });
serveParent(port);
