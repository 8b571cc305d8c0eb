import { expect, test } from "vitest";
import { encodeJson } from "#base/json-bytes";
import { NodeAdmission } from "../../../../cluster/formation/admission.ts";
import {
  encodeNodesDocument,
  NODES_DOCUMENT,
} from "../../../../cluster/membership/nodes-document.ts";
import { newNodeRecord } from "../../../../cluster/membership/register-node.ts";
import { stub } from "../../stub.ts";
import { errorWithCode } from "../fakes.ts";

test("a single machine admits no second before it can raise its replication", async () => {
  const named = (nodeName: string) => ({
    ...{ nodeName, directoryId: nodeName, address: "", location: "" },
    ...{ roles: ["worker", "log-server"], forceNodeId: undefined },
  });
  const settings = { partitionCount: 1, nodeCopies: 1, zoneCopies: 1, expectedNodes: 1 };
  const nodes = [newNodeRecord(1, named("n1"))];
  const contents = encodeNodesDocument({ nodes, burntIds: [], settings });
  const metadata = { get: (name: string) => (name === NODES_DOCUMENT ? { contents } : undefined) };
  const defaultReplication = { nodeCopies: 2, zoneCopies: 1 };
  const options = { metadata, defaultReplication, nodeId: 1, leaderNode: () => 1 };

  const joining = new NodeAdmission(stub(options)).register(named("n2"));

  await expect(joining).rejects.toMatchObject({ code: "NOT_PROVISIONED" });
});

test.each([
  ["NODE_UNREACHABLE", /Correct its advertised-address$/],
  ["CALL_TIMED_OUT", /advertised-address, or wait if the network is slow$/],
])("a new node whose address gives %s is told the remedy", async (code, remedy) => {
  const calls = { callAddress: () => Promise.reject(errorWithCode(code)) };
  const admission = new NodeAdmission(stub({ calls, metadata: { get() {} } }));

  await expect(admission.answer(encodeJson({ nodeName: "n2", address: "n2:1" }))).rejects.toThrow(
    remedy,
  );
});
