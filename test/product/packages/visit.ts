/**
 * Calls a node at its usual ports, and fails if something is wrong. `visit.ts 3` counts up to 3,
 * and begins with 1. For networks that only a process of their own can reach.
 */
import process from "node:process";
import { waitForAnswers } from "#fixtures/sample/registration";
import { callFirst, count } from "./first-calls.ts";

const NODE = { ingress: "http://127.0.0.1:8080", admin: "http://127.0.0.1:9070" };
const SAMPLE_PORT = 9_080;
const TIMEOUT_MS = 60_000;

const expected = Number(process.argv[2]);
const urls = [`${NODE.ingress}/restate/health`, `${NODE.admin}/health`];
const silent = await waitForAnswers(urls, TIMEOUT_MS);
if (silent.length > 0) throw new Error(`there is no answer from ${silent.join(", ")}`);
await (expected === 1 ? callFirst(NODE, SAMPLE_PORT) : count(NODE, expected));
