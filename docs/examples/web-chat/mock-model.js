// Stands in for a model with the API of OpenAI. Like a real one, it answers differently each time.
import { createServer } from "node:http";
import { json } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";

const WORD_MS = 150;
const OPENINGS = ["Certainly.", "Gladly.", "Of course."];
const ADVICE =
  "I can refund orders, but a person has to approve each refund first. While I write, you can " +
  "reload this page, or kill my process and start it again. You will end up with one whole answer.";
let requests = 0;

function replyTo({ role, content }) {
  if (role === "tool") return { text: `The order is ${content}.` };
  const text = `${OPENINGS[requests++ % OPENINGS.length]} ${ADVICE}`;
  return { text, order: /\d+/.exec(content)?.[0] };
}

createServer(async (request, response) => {
  const body = await json(request).catch(() => undefined);
  if (!body?.messages?.length) return response.writeHead(400).end();
  const { text, order } = replyTo(body.messages.at(-1));
  const send = (choice) => response.write(`data: ${JSON.stringify({ choices: [choice] })}\n\n`);
  response.writeHead(200, { "content-type": "text/event-stream" });
  for (const content of text.split(/(?= )/)) {
    send({ delta: { content } });
    await sleep(WORD_MS);
  }
  if (order !== undefined) {
    const call = { name: "refund", arguments: JSON.stringify({ order: Number(order) }) };
    send({ delta: { tool_calls: [{ index: 0, id: `call-${requests}`, function: call }] } });
  }
  send({ delta: {}, finish_reason: order === undefined ? "stop" : "tool_calls" });
  response.end("data: [DONE]\n\n");
}).listen(process.env.MODEL_PORT ?? 3001, "127.0.0.1");
