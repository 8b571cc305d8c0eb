// Asks a model with the API of OpenAI. Without OPENAI_API_KEY, a mock answers.
import OpenAI from "openai";
import { mockFetch } from "./mock-model.ts";

export type Message = OpenAI.ChatCompletionMessageParam;

export interface ToolCall {
  id: string;
  name: string;
  /** The JSON that the model has written, which may be wrong. */
  input: string;
}

export interface Reply {
  message: Message;
  calls: ToolCall[];
  tokens: number | undefined;
}

const ANSWER_TOKENS_MAX = 500;
const INSTRUCTIONS =
  "You help the support staff of a shop. Answer briefly, in plain text. " +
  "When you use the tool refund, say that a person has to approve it.";
const parameters = {
  type: "object",
  properties: { order: { type: "integer" } },
  required: ["order"],
};
const TOOLS = [
  { name: "find_order", description: "Says where an order is", parameters },
  { name: "refund", description: "Asks a person to approve the refund of an order", parameters },
];

// Stet retries the step, and counts each request against the limit, so the client must not retry.
const mock = process.env.OPENAI_API_KEY ? {} : { apiKey: "mock", fetch: mockFetch };
const client = new OpenAI({ maxRetries: 0, ...mock });

/** Returns what a request reserves of the budget, until the model reports what it has used. */
export function estimateTokens(history: Message[]): number {
  return Math.ceil(JSON.stringify([INSTRUCTIONS, TOOLS, history]).length / 3) + ANSWER_TOKENS_MAX;
}

export async function askModel(
  history: Message[],
  onText: (text: string) => void,
  signal: AbortSignal,
): Promise<Reply> {
  const stream = client.chat.completions.stream(
    {
      model: process.env.OPENAI_MODEL ?? "gpt-4.1-mini",
      messages: [{ role: "system", content: INSTRUCTIONS }, ...history],
      tools: TOOLS.map((tool) => ({ type: "function", function: tool })),
      max_completion_tokens: ANSWER_TOKENS_MAX,
      stream_options: { include_usage: true },
    },
    { signal },
  );
  for await (const { choices } of stream) {
    if (choices[0]?.delta.content) onText(choices[0].delta.content);
  }
  const { choices, usage } = await stream.finalChatCompletion();
  const { content, tool_calls = [] } = choices[0].message;
  const calls = tool_calls.flatMap(({ id, ...call }) =>
    call.type === "function"
      ? { id, name: call.function.name, input: call.function.arguments }
      : [],
  );
  const message: Message = { role: "assistant", content, tool_calls };
  return { message, calls, tokens: usage?.total_tokens };
}
