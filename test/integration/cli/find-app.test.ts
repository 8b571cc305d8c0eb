import { spawn } from "node:child_process";
import { once } from "node:events";
import process from "node:process";
import { expect, onTestFinished, test } from "vitest";
import { findProjectServers } from "#cli/dev/find-app";
import { skipWhen } from "../../fixtures/skip.ts";

const APP = `
  const listen = (port, then) =>
    require("node:net").createServer().listen({ host: "127.0.0.1", port, reusePort: true }, then);
  const first = listen(0, () => {
    const { port } = first.address();
    listen(port, () => process.stdout.write(String(port)));
  });
`;

test(
  "a server with several sockets on one port is listed once",
  skipWhen(process.platform !== "linux", "only Linux lets sockets share a port"),
  async () => {
    const app = spawn(process.execPath, ["--eval", APP], { detached: true });
    onTestFinished(() => void app.kill());
    const [port] = await once(app.stdout, "data");

    const servers = await findProjectServers(undefined, app.pid);

    expect(servers.map(({ address }) => address)).toEqual([`http://localhost:${port}`]);
  },
);
