// Nodes of the released build ask those of this one, and are asked by them, while a cluster is
// upgraded: questions and answers stay what they were, to the byte.
import { expect, test } from "vitest";
import { decode, encode } from "#base/wire-codec";
import { LEADER_QUERIES } from "#runtime/partition/inspection/leader-queries";

const ID = "inv_182lrYEnoiP53OHhp9SfuwGtlySdCs7Qpo";
const ID_HEX = Buffer.from(ID).toString("hex");
const ATTEMPT_HEX = "8d808000080010021807320373646b4801";

/** What the released build made of these questions and answers. */
const SENT: Readonly<Record<string, readonly [object, string, object, string]>> = {
  "partition.rows": [
    { partitionId: 3, rowsMax: 9, flushedNode: 1 },
    "8c80800008031201611a016220092801",
    { isLast: true, node: 2 },
    "8f8080000a868080000a016b12017610011802",
  ],
  "partition.attempts": [
    { partitionId: 3, invocationIds: [ID] },
    `aa80800008031226${ID_HEX}`,
    { attempts: [{ attempt: { phase: "running", retryCount: 2 } }, { attempt: undefined }] },
    `9c8080000a928080000a${ATTEMPT_HEX}0a80808000`,
  ],
  "partition.scopes": [
    { partitionId: 3 },
    "828080000803",
    { isKnown: true, scopes: ["a", "b"] },
    "888080000801120161120162",
  ],
  "partition.progress": [
    { partitionId: 3, invocationId: ID, known: { incarnation: 5, entryCount: 2, mark: "running" } },
    `bc80800008031226${ID_HEX}1a8d808000080510021a0772756e6e696e67`,
    { progress: { target: { service: "S", handler: "h" }, incarnation: 5, state: "completed" } },
    "b18080000aac8080000a8a808000080010001a0153220168100518062006280130004801500160006a88" +
      "8080000a838080000a0176",
  ],
  "partition.inspection": [
    { partitionId: 3, name: "console.invocation", request: { id: ID } },
    `c780800008031212636f6e736f6c652e696e766f636174696f6e1a2f7b226964223a22${ID_HEX}227d`,
    { answer: new TextEncoder().encode("{}") },
    "848080000a027b7d",
  ],
  "partition.watch": [
    { partitionId: 3, session: "1.2", wantsRows: true },
    "8980800008031203312e321801",
    {
      session: "1.3",
      appliedIndex: 4,
      attempts: [{ invocationId: ID, status: { retryCount: 2 } }],
    },
    `cd8080000a03312e331001180422ba8080000a26${ID_HEX}12${ATTEMPT_HEX}2a01723000`,
  ],
};

test.each(Object.entries(SENT))("%s", (service, [request, requestHex, answer, answerHex]) => {
  const question = LEADER_QUERIES.find((each) => each.service === service);
  if (question === undefined) throw new Error(`Nobody answers ${service}`);
  for (const [codec, value, hex] of [
    [question.request, request, requestHex],
    [question.answer, answer, answerHex],
  ] as const) {
    const read = decode<object>(codec as typeof question.request, Buffer.from(hex, "hex"));
    expect(read).toMatchObject(value);
    expect(Buffer.from(encode(codec as typeof question.answer, read)).toString("hex")).toBe(hex);
  }
});
