/** A server with the API of models, which answers by rule: the examples need one. */
import { once } from "node:events";
import { createServer, type IncomingMessage } from "node:http";
import type { AddressInfo } from "node:net";
import { json } from "node:stream/consumers";

interface Message {
  readonly role: string;
  readonly content: string | null;
}

interface Request {
  readonly messages: readonly Message[];
  readonly tools?: readonly unknown[];
}

const TOKENS = 400;

/** Starts it. */
export async function startModel(): Promise<{ readonly url: string; close(): void }> {
  const server = createServer(async (request: IncomingMessage, response) => {
    const { messages, tools } = (await json(request)) as Request;
    const message = tools === undefined ? talk(messages) : look(messages);
    const answer = { choices: [{ message }], usage: { total_tokens: TOKENS } };
    response.setHeader("content-type", "application/json").end(JSON.stringify(answer));
  }).listen(0, "127.0.0.1");
  await once(server, "listening");
  const { port } = server.address() as AddressInfo;
  return { url: `http://127.0.0.1:${port}/v1`, close: () => server.close() };
}

function talk(messages: readonly Message[]): Message {
  const names = messages.map(({ content }) => /I am (\w+)/.exec(content ?? "")?.[1]);
  const name = names.find((each) => each !== undefined);
  const isQuestion = messages.at(-1)?.content?.endsWith("?") === true;
  const known = name === undefined ? "I do not know" : `You are ${name}`;
  return { role: "assistant", content: isQuestion ? known : "Hello" };
}

/** Counts first, then orders what is missing. */
function look(messages: readonly Message[]): Message & { readonly tool_calls?: unknown } {
  const results = messages.filter(({ role }) => role === "tool");
  const wanted = Number(/\d+/.exec(messages[0]?.content ?? "")?.[0]);
  const use = (name: string, given: object) => {
    const call = { name, arguments: JSON.stringify({ item: "bulbs", ...given }) };
    return { id: `call-${results.length}`, type: "function", function: call };
  };
  const ask = (call: object) => ({ role: "assistant", content: null, tool_calls: [call] });
  if (results.length === 0) return ask(use("count", {}));
  const missing = wanted - Number(results[0]?.content);
  if (results.length === 1) return ask(use("order", { count: missing }));
  return { role: "assistant", content: `There are ${results[1]?.content} bulbs now` };
}
