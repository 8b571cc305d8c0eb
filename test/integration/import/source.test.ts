import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import type { ImportCommandRun } from "#cli/import/import-command";
import { RestateClient } from "#cli/import/source";

// While a scan of Restate waits for its reader, Restate may answer no other query.
test("pages are handed over only when the source has sent its whole answer", async () => {
  // More than the buffers of a connection hold.
  const rows = Array(2_000).fill({ id: "x".repeat(20_000) });
  let isSent = false;
  const server = createServer((_request, reply) => {
    reply.end(JSON.stringify({ rows }), () => {
      isSent = true;
    });
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => server.close().closeAllConnections());
  const options = { connectTimeout: "1m", requestTimeout: "1m" };
  const run = { options, environment: { variables: {} } } as ImportCommandRun;
  const source = new RestateClient(
    run,
    `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
  );
  let count = 0;

  await source.eachPage("SELECT id FROM sys_invocation_status", (page) => {
    if (isSent) count += page.length;
  });

  expect(count).toBe(rows.length);
});
