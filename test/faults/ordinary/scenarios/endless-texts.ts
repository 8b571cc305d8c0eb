import { createServer } from "node:http2";
import type { AddressInfo } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { type Context, service } from "@restatedev/restate-sdk";
import type { NodeProcess } from "#fixtures/node-process";
import type { Scenario } from "../scenario.ts";
import type { Stage } from "../stage.ts";

/** Sent twice, as message and in the stack: more than a message may have. */
const CHARACTERS = 18_000_000;
const LEVELS = 4_500;
const POLL_MS = 100;

export const scenario: Scenario = {
  says: "an error text or a schema without end is refused, and the reason names the limit",
  isComparable: true,
  isQuick: true,
  async run(stage) {
    const node = await stage.node();
    await checkError(stage, node);
    await checkSchema(stage, node);
  },
};

async function checkError(stage: Stage, node: NodeProcess): Promise<void> {
  const wordy = service({
    name: "Wordy",
    handlers: {
      fail: async (_: Context): Promise<void> => {
        throw new Error("x".repeat(CHARACTERS));
      },
    },
  });
  await stage.register(node, await stage.serve(wordy));
  await stage.call(node, "Wordy/fail/send");
  const query = "SELECT last_failure FROM sys_invocation WHERE last_failure IS NOT NULL";
  const headers = { accept: "application/json" };
  let failure = "";
  while (!failure.includes("last_failure")) {
    await sleep(POLL_MS);
    failure = (await stage.ask(`${node.admin}/query`, { query }, { headers })).text;
  }
  const isClear = /limit/.test(failure) && !failure.includes("CALM");
  stage.check("the failure names the limit", isClear, failure.slice(0, 500));
}

async function checkSchema(stage: Stage, { admin }: NodeProcess): Promise<void> {
  const schema = `${'{"items":'.repeat(LEVELS)}{}${"}".repeat(LEVELS)}`;
  const input = `{"required":false,"contentType":"application/json","jsonSchema":${schema}}`;
  const manifest =
    '{"protocolMode":"BIDI_STREAM","minProtocolVersion":5,"maxProtocolVersion":6,"services":' +
    `[{"name":"Deep","ty":"SERVICE","handlers":[{"name":"dive","input":${input}}]}]}`;
  const server = createServer((_, response) => {
    const type = "application/vnd.restate.endpointmanifest.v3+json";
    response.writeHead(200, { "content-type": type });
    response.end(manifest);
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  stage.onClose(() => server.close());
  const uri = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const { status, text } = await stage.ask(`${admin}/deployments`, { uri });
  const isClear = status >= 400 && /deeper|nested|levels|recursion/.test(text);
  stage.check("a schema that is too deep is named", isClear, `${status} ${text.slice(0, 500)}`);
}
