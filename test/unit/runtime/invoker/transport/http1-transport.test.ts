import { expect, test } from "vitest";
import { Http1Transport } from "#runtime/invoker/transport/http1-transport";
import { driveClient } from "./driven-client.ts";
import { pass, useFakeNetwork } from "./fake-network.ts";

const network = useFakeNetwork();
const start = () => driveClient(Http1Transport, network.sockets, {});

test.each([
  ["CONNECT_FAILED", "down"],
  ["CONNECT_TIMEOUT", "down"],
  ["TRANSPORT_CLOSED", undefined],
])("after %s, the address is listed as %s", async (code, state) => {
  const { call, peer, transport, heard, workers } = start();
  call();
  await pass();

  if (code === "CONNECT_FAILED") peer().destroy(new Error("refused"));
  if (code === "TRANSPORT_CLOSED") await transport.close();
  await pass(10_000);

  expect([heard, workers()?.[0]?.state]).toEqual([[`0 ${code}`], state]);
});

test("requests on a new and on a kept connection count for their worker", async () => {
  const { call, peer, workers } = start();
  const first = call();
  first.end();
  await pass();
  peer().accept();
  peer().push("HTTP/1.1 200 OK\r\ncontent-length: 0\r\n\r\n");
  await pass();

  first.noteOutcome?.(undefined);
  call();
  await pass();

  expect([network.sockets.length, workers()]).toMatchObject([1, [{ calls: 1, openCalls: 1 }]]);
  expect(String(peer().written)).not.toContain("100-continue");
});
