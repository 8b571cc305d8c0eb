import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { createInterface } from "node:readline";
import { after, test } from "node:test";

// Find a free port for the service, so that the test can run beside `stet dev`.
const probe = createServer().listen(0, "127.0.0.1");
await once(probe, "listening");
const { port } = probe.address() as AddressInfo;
await once(probe.close(), "close");

// Start the service with a server of its own, which has free ports and no data.
const command = `dev --use-random-ports --port ${port} -- node src/app.ts`;
const stet = spawn("stet", command.split(" "), { stdio: ["ignore", "pipe", "inherit"] });
after(() => stet.kill());
const url = await new Promise<string>((resolve, reject) => {
  let output = "";
  const fail = (reason: string) => {
    stet.kill();
    reject(new Error(`${reason}\n${output}`));
  };
  const timer = setTimeout(fail, 60_000, "The service did not start in a minute.").unref();
  stet.on("error", () => fail("Cannot run stet: it has to be on the PATH."));
  stet.on("close", () => fail("stet dev has ended."));
  createInterface(stet.stdout).on("line", (line) => {
    output += `${line}\n`;
    if (line.includes('"node src/app.ts" has ended')) fail("The service has ended.");
    if (!line.includes("Registered")) return;
    clearTimeout(timer);
    resolve(/calls +(\S+)/.exec(output)?.[1] ?? "");
  });
});

/** Calls a handler, such as "Greeter/greet", and returns its result. */
async function call(path: string, input?: unknown) {
  const headers: Record<string, string> =
    input === undefined ? {} : { "content-type": "application/json" };
  const body = JSON.stringify(input);
  const response = await fetch(`${url}/${path}`, { method: "POST", headers, body });
  const text = await response.text();
  assert.ok(response.ok, text);
  return text === "" ? undefined : JSON.parse(text);
}

test("greets by name", async () => {
  assert.match(await call("Greeter/greet", "Ada"), /Ada!$/);
});
