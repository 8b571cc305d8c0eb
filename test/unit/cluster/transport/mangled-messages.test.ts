// What nodes say to each other, with bytes changed, cut or repeated.
import * as fc from "fast-check";
import { describe, test } from "vitest";
import { WireFormatError } from "#base/byte-reader";
import { ByteWriter } from "#base/byte-writer";
import { mangled, RUNS, readOrRefused } from "#fixtures/mangled";
import { createMessage, type Message } from "#raft";
import {
  decodeError,
  encodeError,
  readCallBatch,
  writeCallAbandoned,
  writeCallFailure,
  writeCallReply,
  writeCallRequest,
} from "../../../../cluster/transport/calls-codec.ts";
import { createHello, decodeHello, encodeHello } from "../../../../cluster/transport/hello.ts";
import {
  readRaftBatch,
  writePing,
  writeRaftMessage,
} from "../../../../cluster/transport/raft-codec.ts";
import {
  decodeSnapshotFrame,
  encodeSnapshotFrame,
} from "../../../../cluster/transport/snapshot-codec.ts";

const data = Uint8Array.of(1, 2, 3, 4, 5, 6, 7, 8);
const confState = {
  voters: [1, 2],
  learners: [3],
  votersOutgoing: [4],
  learnersNext: [5],
  autoLeave: true,
};

function raftMessage(): Message {
  const message = createMessage("append", 2);
  message.from = 1;
  message.term = 300;
  message.index = 70_000;
  message.commit = 69_999;
  message.context = data;
  message.entries = [
    { term: 300, index: 70_001, type: "normal", data },
    { term: 300, index: 70_002, type: "conf-change-v2", data },
  ];
  message.snapshot = { index: 9, term: 2, confState, data };
  return message;
}

function written(write: (writer: ByteWriter) => void): Uint8Array {
  const writer = new ByteWriter();
  write(writer);
  return writer.finish();
}

const raftBatch = written((writer) => {
  writeRaftMessage(writer, 3, raftMessage());
  const need = { busyPermille: 1, need: 2, silentNode: 3, lostNode: 4, downNodes: [4, 5] };
  writePing(writer, { sentAtUs: 1_000_000, echoedUs: 5, heldUs: 7, ...need });
  writeRaftMessage(writer, 4, createMessage("heartbeat", 1));
});
const callBatch = written((writer) => {
  writeCallRequest(writer, { id: 1, service: "partition.request", payload: data });
  writeCallReply(writer, 2, data);
  writeCallFailure(writer, 3, new Error("no"));
  writeCallAbandoned(writer, 4);
});
const hello = encodeHello(
  createHello(
    {
      clusterName: "test",
      clusterFingerprint: 0xabcdefn,
      nodeId: 1,
      generation: 5,
      advertisedAddress: "http://127.0.0.1:5122",
    },
    2,
  ),
);
const snapshotFrames = [
  encodeSnapshotFrame({ kind: "header", group: 1, message: raftMessage() }),
  encodeSnapshotFrame({ kind: "chunk", bytes: data }),
  encodeSnapshotFrame({ kind: "end", bytes: 8, crc32: 77 }),
  encodeSnapshotFrame({ kind: "failed", error: new Error("no") }),
];

function partsOfRaft(bytes: Uint8Array): unknown {
  const parts: unknown[] = [];
  readRaftBatch(bytes, {
    message: (group, message) => parts.push([group, message]),
    ping: (ping) => parts.push(ping),
  });
  return parts;
}

function partsOfCalls(bytes: Uint8Array): unknown {
  const parts: unknown[] = [];
  readCallBatch(bytes, {
    request: (...request) => parts.push(request),
    reply: (...reply) => parts.push(reply),
    failure: (...failure) => parts.push(failure),
    abandoned: (id) => parts.push(id),
  });
  return parts;
}

describe("a mangled message between nodes", () => {
  test.each<[string, readonly Uint8Array[], (bytes: Uint8Array) => unknown]>([
    ["batch of Raft messages", [raftBatch], partsOfRaft],
    ["batch of calls", [callBatch], partsOfCalls],
    ["greeting", [hello], decodeHello],
    ["error", [encodeError(new Error("no"))], decodeError],
    ["frame of a snapshot", snapshotFrames, decodeSnapshotFrame],
  ])("that is a %s is read or refused by type", async (_name, samples, read) => {
    await fc.assert(
      fc.property(mangled(samples), (bytes) => {
        readOrRefused(bytes, [WireFormatError], read);
      }),
      RUNS,
    );
  });
});
