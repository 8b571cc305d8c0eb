import type { Socket } from "node:net";
import { expect, test } from "vitest";
import { parseOpenFilesMax } from "#async/operating-system";
import {
  connectionsMaxOf,
  isNearOpenFileLimit,
  listeningSocketsOf,
} from "#platform/listener/open-files";

test.each([
  [undefined, 65_536, 4_096],
  [1_048_576, 65_536, 4_096],
  [1_024, 566, 94],
  [128, 28, 8],
  [64, 1, 8],
])(
  "of %s open files, %i are for the ingress and %i for the admin port",
  (files, ingress, admin) => {
    expect(connectionsMaxOf("ingress", files)).toBe(ingress);
    expect(connectionsMaxOf("admin", files)).toBe(admin);
  },
);

test.each([
  [65_536, 16],
  [566, 9],
  [65, 2],
  [64, 1],
  [1, 1],
])("a public port for %i connections has %i listening sockets", (connections, sockets) => {
  const ports = ["ingress", "streams", "admin", "node"] as const;

  const counts = ports.map((port) => listeningSocketsOf(port, connections));

  expect(counts).toEqual([sockets, sockets, 1, 1]);
});

test("the limit is read from what Linux prints", () => {
  const text =
    "Limit                     Soft Limit           Hard Limit           Units     \n" +
    "Max processes             95839                95839                processes \n" +
    "Max open files            20000                20000                files     \n";

  expect(parseOpenFilesMax(text)).toBe(20_000);
  expect(parseOpenFilesMax("Max open files            unlimited   unlimited   files")).toBe(
    undefined,
  );
});

test.each([
  [94, 100, false],
  [96, 100, true],
  [96, undefined, false],
])("connection number %i of %s files says whether they run out: %s", (fd, filesMax, isShort) => {
  const socket = { _handle: { fd } } as unknown as Socket;

  expect(isNearOpenFileLimit(socket, filesMax)).toBe(isShort);
});
