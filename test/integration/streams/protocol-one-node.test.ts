// The Durable Streams protocol on one node. Needs the built server.
import { afterAll, beforeAll } from "vitest";
import type { NodeProcess } from "#fixtures/node-process";
import { describeConformance, SUITE_SETTINGS } from "./conformance.ts";
import { startNodes } from "./stream-nodes.ts";

const nodes: NodeProcess[] = [];

beforeAll(() => startNodes(nodes, 1, () => SUITE_SETTINGS));
afterAll(() => Promise.all(nodes.map((node) => node.dispose())));

describeConformance(nodes);
