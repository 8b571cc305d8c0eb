// An agent that streams its answers to page.jsx, and refunds an order once a person approves.
import { createOpenAICompatible } from "@ai-sdk/openai-compatible";
import * as restate from "@restatedev/restate-sdk";
import { convertToModelMessages, streamText, tool, toUIMessageStream } from "ai";
import { streamOf } from "stet/client";
import { z } from "zod";

const {
  INGRESS_URL = "http://localhost:8080",
  MODEL_URL = "http://127.0.0.1:3001/v1",
  MODEL = "mock",
  MODEL_KEY,
} = process.env;
const provider = createOpenAICompatible({ name: "model", baseURL: MODEL_URL, apiKey: MODEL_KEY });
const STEPS_MAX = 5;

// Without `execute`: the handler runs tools itself, so that Stet records each of them.
const tools = {
  refund: tool({ description: "Refunds an order", inputSchema: z.object({ order: z.number() }) }),
};

/** Stet sees only the message and the delay of an error, so this puts the response there. */
function retryable(error) {
  const headers = new Headers(error.responseHeaders);
  const delays = ["retry-after", "retry-after-ms"].filter((name) => headers.has(name));
  const quoted = delays.map((name) => `${name}=${headers.get(name)}`);
  const message = [error.statusCode, error.message, ...quoted].join(" ").trim();
  const seconds = Number(headers.get("retry-after"));
  return new restate.RetryableError(message, { retryAfter: seconds > 0 ? { seconds } : undefined });
}

/** One request to the model. It may run several times; readers keep only the recorded run. */
async function askModel(messages, { append, signal }) {
  const reply = streamText({
    model: provider(MODEL),
    messages: await convertToModelMessages(messages),
    tools,
    abortSignal: signal,
    maxRetries: 0,
  });
  let failure;
  const onError = (error) => {
    failure = error;
    return String(error);
  };
  const options = { stream: reply.stream, sendStart: false, sendFinish: false, onError };
  for await (const chunk of toUIMessageStream(options)) {
    // The AI SDK reports failures as chunks. Throw, so that Stet retries the step.
    if (chunk.type === "error") throw retryable(failure);
    append(chunk);
  }
  const calls = (await reply.toolCalls).map(({ toolCallId, input }) => ({ toolCallId, input }));
  return { text: await reply.text, calls };
}

async function refund(context, stream, { order }) {
  const approval = context.awakeable();
  const title = `Refund order ${order}?`;
  const { path } = await context.genericCall({
    service: "stet.links",
    method: "resolve",
    parameter: { awakeable: approval.id, value: true, title, expires_in: "15m" },
    inputSerde: restate.serde.json,
    outputSerde: restate.serde.json,
  });
  // A real shop would mail this link to its staff, in a step. Whoever has it can approve.
  const link = { type: "data-approval", id: approval.id };
  await stream.append({ ...link, data: { path } });
  const late = context.sleep({ minutes: 15 }).map(() => false);
  const isApproved = await restate.RestatePromise.race([approval.promise, late]);
  await stream.append({ ...link, data: {} });
  if (!isApproved) return "not approved";
  await context.run("refund", () => console.log(`Refunding order ${order}`));
  return "refunded";
}

async function converse(context, stream, history, { id, parts }) {
  await stream.append({ type: "start", messageId: id });
  for (let step = 0; step < STEPS_MAX; step++) {
    const messages = [...history, { role: "assistant", parts }];
    const { text, calls } = await stream.run("ask model", (draft) => askModel(messages, draft), {
      reset: { type: "reset-step" },
      maxRetryAttempts: 5,
    });
    parts.push({ type: "step-start" }, { type: "text", text });
    if (calls.length === 0) break;
    for (const { toolCallId, input } of calls) {
      const output = await refund(context, stream, input);
      parts.push({ type: "tool-refund", state: "output-available", toolCallId, input, output });
      await stream.append({ type: "tool-output-available", toolCallId, output });
    }
  }
  await stream.append({ type: "finish" });
}

/** Each answer has a stream of its own. */
function streamOfAnswer(context, answerId) {
  return streamOf(context, `answers/${answerId}`, { url: INGRESS_URL });
}

async function follow(context) {
  const answerId = await context.get("answer");
  if (answerId === null) throw new restate.TerminalError("Nobody has asked", { errorCode: 404 });
  return { streamUrl: (await streamOfAnswer(context, answerId).share()).path };
}

/** `stet rules set model --back-off-on 429` then holds all answers while the model is busy. */
const ANSWER_OPTIONS = { ingressPrivate: true, metadata: { "stet.limit": "model" } };

const chat = restate.object({
  name: "Chat",
  handlers: {
    history: restate.handlers.object.shared(
      async (context) => (await context.get("history")) ?? [],
    ),
    follow: restate.handlers.object.shared(follow),

    ask: async (context, request) => {
      const text = request?.messages?.at?.(-1)?.parts?.[0]?.text;
      if (typeof text !== "string") throw new restate.TerminalError("No text", { errorCode: 400 });
      const history = (await context.get("history")) ?? [];
      if (history.at(-1)?.role === "user") {
        throw new restate.TerminalError("The agent is still answering", { errorCode: 409 });
      }
      const question = { id: context.rand.uuidv4(), role: "user", parts: [{ type: "text", text }] };
      context.set("history", [...history, question]);
      context.set("answer", context.rand.uuidv4());
      context.objectSendClient(chat, context.key).answer();
      return follow(context);
    },

    answer: restate.handlers.object.exclusive(ANSWER_OPTIONS, async (context) => {
      const history = await context.get("history");
      const answer = { id: await context.get("answer"), role: "assistant", parts: [] };
      const stream = streamOfAnswer(context, answer.id);
      await stream.create({ close_with_caller: true });
      try {
        await converse(context, stream, history, answer);
      } catch (error) {
        if (!(error instanceof restate.TerminalError)) throw error;
        answer.parts.push({ type: "text", text: "I could not finish this answer." });
        await stream.append({ type: "error", errorText: "The agent could not finish its answer" });
      }
      context.set("history", [...history, answer]);
    }),
  },
});

restate.serve({ services: [chat] });
