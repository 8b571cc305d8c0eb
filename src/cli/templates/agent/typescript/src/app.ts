// Serves the agent's handlers to Stet, and its page to browsers.
import { readdirSync, readFileSync } from "node:fs";
import { createServer } from "node:http";
import { extname, join } from "node:path";
import * as restate from "@restatedev/restate-sdk";
import { chat } from "./chat.ts";

const PUBLIC = join(import.meta.dirname, "../public");
const TYPES: Record<string, string> = {
  ".html": "text/html; charset=utf-8",
  ".css": "text/css",
  ".js": "text/javascript",
};

await restate.serve({ services: [chat] });

// The page is static, so any web server can take this over.
createServer((request, response) => {
  const name = request.url?.slice(1).split("?")[0] || "index.html";
  const type = TYPES[extname(name)];
  if (type === undefined || !readdirSync(PUBLIC).includes(name)) response.writeHead(404).end();
  else response.writeHead(200, { "content-type": type }).end(readFileSync(join(PUBLIC, name)));
}).listen(3000, "127.0.0.1", () => {
  console.log("To open the page, run in another terminal: sh add-tenant.sh acme");
});
