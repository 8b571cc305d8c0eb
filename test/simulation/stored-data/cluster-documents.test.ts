// The story's partition holds none of the cluster's own documents. So these are kept here as
// format 6 stores them, with the fields that it adds. Never change them: clusters have these bytes.
import { gzipSync } from "node:zlib";
import { expect, test } from "vitest";
import { STANDARD_SCHEMA_DEFAULTS } from "#fixtures/schema-defaults";
import { SchemaRegistry } from "#runtime/schema/index";
import {
  decodeNodesDocument,
  encodeNodesDocument,
} from "../../../cluster/membership/nodes-document.ts";
import {
  decodePartitionTable,
  encodePartitionTable,
} from "../../../cluster/placement/partition-table-codec.ts";
import {
  FakeClock,
  MemoryDocuments,
  SILENT_LOGGER,
} from "../../integration/admin/admin-harness.ts";

const COPIES = { nodeCopies: 5, zoneCopies: 3, regionCopies: 2 };
const PARTITION_TABLE = Buffer.from("028b8080000a86808000080510031802", "hex");
const NODES = Buffer.from("01918080001a8a808000081810051803200628022006", "hex");
const DEPLOYMENT_ID = "dp_10dg9MKoV2L6aKtErj52gWl";
const GOOGLE_AUTH = {
  audience: "https://shop.test",
  serviceAccount: "caller@shop.test",
  allowsPlaintext: true,
};
const DEPLOYMENT = JSON.stringify({
  ...{ id: DEPLOYMENT_ID, uri: "https://shop.test/", httpVersion: "h2", additionalHeaders: [] },
  ...{ protocolMode: "bidi-stream", minProtocolVersion: 5, maxProtocolVersion: 7 },
  ...{ googleAuth: GOOGLE_AUTH, metadata: {}, createdAtMs: 0, services: [] },
});

test("the partition table keeps its copies in regions", () => {
  const table = decodePartitionTable(PARTITION_TABLE, 1);

  expect(table.replication).toMatchObject(COPIES);
  expect(Buffer.from(encodePartitionTable(table))).toEqual(PARTITION_TABLE);
});

test("the provisioned settings keep their copies in regions", () => {
  const document = decodeNodesDocument(NODES);

  expect(document.settings).toMatchObject(COPIES);
  expect(Buffer.from(encodeNodesDocument(document))).toEqual(NODES);
});

test("a deployment keeps the settings of its Google ID tokens", async () => {
  const name = `${DEPLOYMENT_ID}~BwcHBwcHBwcH.${DEPLOYMENT.length}`;
  const index = JSON.stringify({ formatVersion: 2, deployments: [name], removed: [] });
  const documents = new MemoryDocuments();
  await documents.put(`schema/deployments/${name}`, gzipSync(DEPLOYMENT), 0);
  await documents.put("schema/registry", Buffer.from(index), 0);

  const registry = await SchemaRegistry.open({
    ...{ documents, defaults: STANDARD_SCHEMA_DEFAULTS, routingHeaders: [], format: () => 6 },
    ...{ clock: new FakeClock(), logger: SILENT_LOGGER },
    random: { nextBelow: () => 0, nextBytes: (count) => new Uint8Array(count) },
  });

  expect(registry.view().document.deployments).toMatchObject([{ googleAuth: GOOGLE_AUTH }]);
});
