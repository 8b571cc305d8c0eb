/** Lets a broker speak as an older one: a proxy that hides the newer versions of requests. */
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";

const KEYS = { fetch: 1, metadata: 3, findCoordinator: 10, apiVersions: 18 };
/** The last version of Metadata without the ids of topics. */
const METADATA_WITHOUT_IDS = 9;

export async function startOldVersions(address: string, fetchVersion: number) {
  const brokerPort = Number(address.split(":")[1]);
  const limits = new Map([
    [KEYS.metadata, METADATA_WITHOUT_IDS],
    [KEYS.fetch, fetchVersion],
  ]);
  const sockets = new Set<Socket>();
  const server = createServer((client) => {
    const broker = connect(brokerPort, "127.0.0.1");
    const asked: number[] = [];
    for (const socket of [client, broker]) {
      sockets.add(socket);
      socket.on("error", () => undefined).on("close", () => [client.destroy(), broker.destroy()]);
    }
    onMessage(client, (request) => {
      asked.push(request.readInt16BE(4));
      broker.write(request);
    });
    onMessage(broker, (answer) => {
      const key = asked.shift();
      if (key === KEYS.apiVersions) lowerVersions(answer, limits);
      const namesBroker = key === KEYS.metadata || key === KEYS.findCoordinator;
      const at = namesBroker ? answer.indexOf("127.0.0.1") : -1;
      if (at >= 0) answer.writeInt32BE(port, at + "127.0.0.1".length);
      client.write(answer);
    });
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const { port } = server.address() as AddressInfo;
  const hangUp = () => {
    for (const socket of sockets) socket.destroy();
  };
  return {
    address: `127.0.0.1:${port}`,
    upgrade() {
      limits.clear();
      hangUp();
    },
    close() {
      server.close();
      hangUp();
    },
  };
}

/** Version 3 has a count at byte 10, then seven bytes for each request. */
function lowerVersions(answer: Buffer, limits: ReadonlyMap<number, number>): void {
  for (let index = 0; index < answer.readUInt8(10) - 1; index++) {
    const at = 11 + 7 * index;
    const limit = limits.get(answer.readInt16BE(at));
    if (limit !== undefined) answer.writeInt16BE(limit, at + 4);
  }
}

/** Each message with its length in front. */
function onMessage(socket: Socket, take: (message: Buffer) => void): void {
  let rest = Buffer.alloc(0);
  socket.on("data", (bytes: Buffer) => {
    rest = Buffer.concat([rest, bytes]);
    while (rest.length >= 4 && rest.length >= 4 + rest.readInt32BE(0)) {
      const length = 4 + rest.readInt32BE(0);
      take(rest.subarray(0, length));
      rest = rest.subarray(length);
    }
  });
}
