/** A worker that ends whenever a step finds its database, a file, missing. It takes its port. */
import { existsSync } from "node:fs";
import { createServer } from "node:http2";
import process from "node:process";
import * as restate from "@restatedev/restate-sdk";

const [port, database = ""] = process.argv.slice(2);
const account = restate.object({
  name: "Account",
  handlers: {
    book: (context: restate.ObjectContext, amount: number) =>
      context.run("query", () => (existsSync(database) ? amount : process.exit(1))),
  },
});
const handler = restate.createEndpointHandler({ services: [account], logger: () => undefined });
createServer(handler).listen(Number(port), "127.0.0.1", () => process.send?.("listening"));
