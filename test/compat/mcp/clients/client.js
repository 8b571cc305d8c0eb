// Usage: client.js URL SECONDS CLIENT...
// Each client, with its defaults, does what a model would: it calls the tool `slow`, repeats the
// call, and waits with the handle. It prints its last answer.
import process from "node:process";

const [url, seconds, ...names] = process.argv.slice(2);
const info = { name: "test", version: "1" };

async function connect({ Client, StreamableHTTPClientTransport }) {
  const client = new Client(info);
  await client.connect(new StreamableHTTPClientTransport(new URL(url)));
  return client;
}

const CLIENTS = {
  sdk: async () =>
    connect({
      ...(await import("@modelcontextprotocol/sdk/client/index.js")),
      ...(await import("@modelcontextprotocol/sdk/client/streamableHttp.js")),
    }),
  client: async () => connect(await import("@modelcontextprotocol/client")),
  "ai-sdk": async () =>
    (await import("@ai-sdk/mcp")).createMCPClient({ transport: { type: "http", url } }),
};

async function use(name) {
  const client = await CLIENTS[name.split("/")[0]]();
  const { tools } = await client.listTools();
  if (!tools.some((tool) => tool.name === "slow")) throw new Error("The list lacks the tool");
  await client.callTool({ name: "slow", arguments: { name, seconds: Number(seconds) } });
  let answer = await client.callTool({
    name: "slow",
    arguments: { seconds: Number(seconds), name },
  });
  let waits = 0;
  for (; answer.structuredContent?.status === "running"; waits++) {
    const { handle } = answer.structuredContent;
    answer = await client.callTool({ name: "wait_for_result", arguments: { handle } });
  }
  process.stdout.write(`${JSON.stringify({ name, waits, text: answer.content[0].text })}\n`);
  await client.close();
}

await Promise.all(names.map(use));
