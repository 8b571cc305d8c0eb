// Method: odd questions about invocations, to a real node, since a thread with an engine of its own
// answers them: each has an answer, and each refusal its code. Other routes: `test/simulation`.
import * as fc from "fast-check";
import { afterAll, beforeAll, expect, test } from "vitest";
import { findErrorDefinition } from "#core/errors/index";
import { NodeProcess } from "#fixtures/node-process";
import { type ApiDocument, requestsOf } from "../../simulation/nodes/odd-requests.ts";

const RUNS = { seed: 20_261_222, numRuns: 250 };
const QUESTIONS = /^\/(?:query|stet\/(?:summary|invocations|operations))$/;
const WORDS = [
  ...[
    "failing",
    "-unfinished",
    "service:a,b*",
    'error:"it\'s 100%"',
    "key:\\",
    "since:1h",
    "tries:>3",
  ],
  ...[
    "took:<5s",
    "waits:lock,step",
    "until:2026-12-24",
    "-by:inv_1",
    "oldest",
    "tries",
    "paused x",
  ],
  ...[
    "SELECT 1",
    "SELECT * FROM sys_invocation WHERE id = '",
    "SELECT 1/0",
    "SELECT 'x'::INT",
    ";",
  ],
];

let node: NodeProcess;

beforeAll(async () => {
  node = await NodeProcess.start();
});

afterAll(() => node?.dispose());

test("every question has an answer, and every refusal its code", async () => {
  const document = (await (await fetch(`${node.admin}/openapi`)).json()) as ApiDocument;
  const here = Object.entries(document.paths).filter(([path]) => QUESTIONS.test(path));
  const requests = requestsOf("admin", { paths: Object.fromEntries(here) }, WORDS);

  const complaints: string[] = [];
  for (const { method, path, headers = {}, body } of await fc.sample(requests, RUNS)) {
    // No method of HTTP: the parser refuses it, before there is a request.
    if (method === "X") continue;
    const hasBody = method !== "GET" && method !== "HEAD" && body !== undefined;
    const response = await fetch(`${node.admin}${path}`, {
      method,
      headers,
      ...(hasBody ? { body: Buffer.from(body) } : {}),
      signal: AbortSignal.timeout(50_000),
    });
    const text = await response.text();
    const code = response.headers.get("stet-error") ?? "";
    const isTyped = code !== "INTERNAL" && findErrorDefinition(code)?.status === response.status;
    if (response.status < 400 || isTyped) continue;
    const asked = `${method} ${path} ${hasBody ? Buffer.from(body).toString() : ""}`;
    complaints.push(`${asked.slice(0, 400)}: ${response.status} ${code} ${text.slice(0, 200)}`);
  }

  expect(complaints).toEqual([]);
});
