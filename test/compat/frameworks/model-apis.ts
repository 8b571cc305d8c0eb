/** The least of OpenAI's Responses API and of Gemini's `generateContent` that an agent needs. */
import { randomUUID } from "node:crypto";

/** The model either calls tools, each for an order, or gives its final answer. */
export type Reply = readonly Part[];
type Part = { readonly tool: string; readonly order: string } | { readonly text: string };

export interface ModelApi {
  /** Counts the results of tools in the conversation of a request. */
  countToolResults(request: string): number;
  encode(reply: Reply): object;
}

const OPENAI: ModelApi = {
  countToolResults(request) {
    const { input } = JSON.parse(request) as { readonly input: readonly { type?: string }[] };
    return input.filter(({ type }) => type === "function_call_output").length;
  },
  encode(parts) {
    const itemOf = (reply: Part) =>
      "text" in reply
        ? {
            type: "message",
            role: "assistant",
            content: [{ type: "output_text", text: reply.text, annotations: [] }],
          }
        : {
            type: "function_call",
            call_id: `call_${randomUUID()}`,
            name: reply.tool,
            arguments: JSON.stringify({ order: reply.order }),
          };
    return {
      id: `resp_${randomUUID()}`,
      object: "response",
      created_at: Math.floor(Date.now() / 1_000),
      model: "gpt-5-mini",
      status: "completed",
      output: parts.map((part) => ({
        id: `item_${randomUUID()}`,
        status: "completed",
        ...itemOf(part),
      })),
      parallel_tool_calls: parts.length > 1,
      tool_choice: "auto",
      tools: [],
      usage: {
        input_tokens: 1,
        input_tokens_details: { cached_tokens: 0, cache_write_tokens: 0 },
        output_tokens: 1,
        output_tokens_details: { reasoning_tokens: 0 },
        total_tokens: 2,
      },
    };
  },
};

const GEMINI: ModelApi = {
  countToolResults(request) {
    const { contents } = JSON.parse(request) as { readonly contents: { parts: object[] }[] };
    return contents.flatMap(({ parts }) => parts).filter((part) => "functionResponse" in part)
      .length;
  },
  encode(parts) {
    const partOf = (reply: Part) =>
      "text" in reply
        ? { text: reply.text }
        : { functionCall: { name: reply.tool, args: { order: reply.order } } };
    return {
      candidates: [{ content: { role: "model", parts: parts.map(partOf) }, finishReason: "STOP" }],
      usageMetadata: { promptTokenCount: 1, candidatesTokenCount: 1, totalTokenCount: 2 },
    };
  },
};

/** Returns the API that a path belongs to, or undefined. */
export function modelApiOf(path: string): ModelApi | undefined {
  if (path === "/openai/responses") return OPENAI;
  return /^\/gemini\/.*:generateContent$/.test(path) ? GEMINI : undefined;
}
