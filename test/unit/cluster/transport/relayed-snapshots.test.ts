// Method: frames go straight from a sender to a receiver; the way between them breaks once,
// and time does not pass.
import { expect, test } from "vitest";
import { createMessage } from "#raft";
import {
  RelayedSnapshotReceiver,
  sendRelayedSnapshot,
} from "../../../../cluster/transport/relayed-snapshots.ts";

const SENDER = 1;
const PIECES = 5;

async function* image() {
  for (let i = 0; i < PIECES; i++) yield Buffer.of(i);
}

test("a snapshot that broke off does not hold up the next one of its sender", async () => {
  const receiver = new RelayedSnapshotReceiver({ after: () => ({ cancel: () => undefined }) });
  const whole: Buffer[] = [];
  receiver.handler = async ({ chunks }) => {
    const read: Uint8Array[] = [];
    for await (const chunk of chunks) read.push(chunk);
    whole.push(Buffer.concat(read));
  };
  const target = { nodeId: 2, group: 5, message: createMessage("snapshot", 2) };
  const send = (framesMax: number) => {
    let sent = 0;
    // The first one of each run of the sender has the same number.
    return sendRelayedSnapshot(1, target, {
      chunks: image(),
      call: (payload) => {
        if (++sent > framesMax) return Promise.reject(new Error("The relay is gone"));
        return receiver.take(payload, SENDER);
      },
    });
  };

  await expect(send(3)).rejects.toThrow("The relay is gone");
  await send(Number.POSITIVE_INFINITY);

  expect(whole).toEqual([Buffer.of(0, 1, 2, 3, 4)]);
});
