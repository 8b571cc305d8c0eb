// Method: the same random request streams go to the own HTTP/1 server and to the one on node:http,
// cut at random places. Compared are status, ingress headers and bodies of all responses, and what
// the partition was asked. Excluded are framing headers (each server has its own), fresh ids,
// streams that one of the servers may refuse where the other is lenient, and expectations, whose
// interim responses node:http sends out of order when requests are pipelined.
import { once } from "node:events";
import type { Server } from "node:http";
import type { AddressInfo } from "node:net";
import * as fc from "fast-check";
import { afterAll, beforeAll, expect, test } from "vitest";
import { createNodeServer } from "./node-http1.ts";
import { RawClient, type RawResponse, TestIngress } from "./support.ts";

let own: TestIngress;
let node: TestIngress;
let nodeServer: Server;

beforeAll(async () => {
  own = await new TestIngress().start();
  node = new TestIngress();
  nodeServer = createNodeServer(node.ingress.handle).listen(0, "127.0.0.1");
  await once(nodeServer, "listening");
  node.port = (nodeServer.address() as AddressInfo).port;
});

afterAll(async () => {
  await own.ingress.close();
  nodeServer.close();
  await node.ingress.close();
});

const path = fc.constantFrom(
  ...["/Echo/echo", "/Echo/echo/send", "//Echo/echo/", "/Obj/k%20%C3%A9/key", "/Obj//key", "/x"],
  ...[
    "/restate/health",
    "/restate/a/x/resolve",
    "/Flow/w/run?delay=1s",
    "http://h/Echo/headers?a=b",
  ],
  ...["/Echo/echo?limit-key=a", "/restate/scope/s/call/Echo/echo?limit-key=a/b", "*"],
);
const header = fc.constantFrom(
  ...[
    "content-type: application/json",
    "Content-Type: text/plain",
    "x-a:1",
    "X-A: 2",
    "cookie: a=b",
  ],
  ...["idempotency-key: k", "Idempotency-Key:", "origin: http://o", "te: x"],
  ...["x-restate-limit-key: a", "x-b: \u00e9", "x-c:\t spaced \t", "connection: keep-alive"],
);
const framed = fc.oneof(
  fc.constant(["", ""] as const),
  fc.string({ maxLength: 40 }).map((text) => {
    const bytes = Buffer.from(text, "utf8").toString("latin1");
    return [`content-length: ${bytes.length}\r\n`, bytes] as const;
  }),
  fc.array(fc.stringMatching(/^[!-~]{1,20}$/), { maxLength: 3 }).map((parts) => {
    const chunks = parts.map((part) => `${part.length.toString(16)};e=1\r\n${part}\r\n`);
    return ["transfer-encoding: chunked\r\n", `${chunks.join("")}0\r\nx-t: 1\r\n\r\n`] as const;
  }),
);
const request = fc
  .record({
    method: fc.constantFrom("POST", "POST", "GET", "PUT", "OPTIONS"),
    path,
    headers: fc.uniqueArray(header, { maxLength: 5 }),
    framed,
  })
  .map(({ method, path: target, headers, framed: [framing, body] }) => {
    const lines = headers.map((line) => `${line}\r\n`).join("");
    return `${method} ${target} HTTP/1.1\r\nhost: h\r\n${lines}${framing}\r\n${body}`;
  });

const FRAMING = ["date", "connection", "keep-alive", "content-length"];

interface Outcome {
  readonly responses: readonly unknown[];
  readonly asked: readonly unknown[];
}

async function exchange(ingress: TestIngress, pieces: readonly string[]): Promise<Outcome> {
  ingress.partitions.requests.length = 0;
  const client = new RawClient(ingress.port);
  for (const piece of pieces) {
    client.send(piece);
    // Lets the piece leave on its own, so that the server sees the cut.
    await new Promise((resolve) => setImmediate(resolve));
  }
  // The last request asks to close, so the end of the stream is the end of the responses.
  client.send("GET /restate/health HTTP/1.1\r\nhost: h\r\nconnection: close\r\n\r\n");
  const text = await client.untilEnd();
  client.destroy();
  const asked = ingress.partitions.requests.map((it) =>
    JSON.parse(
      JSON.stringify(it, function (this: Record<string, unknown>, key, value) {
        if (FRESH.has(key)) return undefined;
        // A buffer is as good as any other array of the same bytes, which prints otherwise.
        const own = this[key];
        return own instanceof Uint8Array ? Buffer.from(own).toString("latin1") : value;
      }),
    ),
  );
  return { responses: responsesOf(text), asked };
}

/** Of requests in one piece, the server of Node may begin the second before the first. */
function inOneOrder({ responses, asked }: Outcome): Outcome {
  return { responses, asked: asked.map((each) => JSON.stringify(each)).sort() };
}

function expectSameStart(actual: Outcome, expected: Outcome): void {
  const answered = Math.min(actual.responses.length, expected.responses.length);
  expect(actual.responses.slice(0, answered)).toEqual(expected.responses.slice(0, answered));
  const [fewer = [], more] = [inOneOrder(actual).asked, inOneOrder(expected).asked].toSorted(
    (a, b) => a.length - b.length,
  );
  const left = [...(more ?? [])];
  for (const each of fewer) {
    expect(left).toContain(each);
    left.splice(left.indexOf(each), 1);
  }
}

const FRESH = new Set(["id", "idempotencyKey", "invocationId"]);

function responsesOf(text: string): unknown[] {
  const responses: RawResponse[] = [];
  let rest = text;
  while (rest !== "") {
    const headEnd = rest.indexOf("\r\n\r\n");
    const [statusLine = "", ...lines] = rest.slice(0, headEnd).split("\r\n");
    const headers = Object.fromEntries(
      lines.map((line) => {
        const [name = "", ...value] = line.split(": ");
        return [name.toLowerCase(), value.join(": ")];
      }),
    );
    const end = headEnd + 4 + Number(headers["content-length"] ?? 0);
    const body = rest.slice(headEnd + 4, end).replaceAll(/inv_1\w+/g, "inv");
    for (const name of FRAMING) delete headers[name];
    if (headers["x-restate-id"] !== undefined) headers["x-restate-id"] = "inv";
    responses.push({ statusLine, headers, body });
    rest = rest.slice(end);
  }
  return responses;
}

test("both servers answer the same", async () => {
  const streams = fc
    .array(request, { minLength: 1, maxLength: 4 })
    .map((requests) => requests.join(""))
    .chain((text) =>
      fc.tuple(fc.constant(text), fc.array(fc.nat({ max: text.length }), { maxLength: 4 })),
    );
  await fc.assert(
    fc.asyncProperty(streams, async ([text, cuts]) => {
      const edges = [0, ...cuts.toSorted((a, b) => a - b), text.length];
      const pieces = edges.slice(1).map((end, index) => text.slice(edges[index], end));

      const actual = await exchange(own, pieces);
      const expected = await exchange(node, pieces);

      expect(actual.responses.length).toBeGreaterThan(0);
      // A refusal before the end of such a body may cost the connection, and each server decides
      // that by what has arrived: what follows is then answered by one of them only.
      const mayClose = /^transfer-encoding/m.test(text);
      if (mayClose) expectSameStart(actual, expected);
      else expect(inOneOrder(actual)).toEqual(inOneOrder(expected));
    }),
    { numRuns: 300 },
  );
});
