// The handlers behind `useChat`. docs/agents.md prints parts of this file.
import { createOpenAICompatible } from "@ai-sdk/openai-compatible";
import {
  convertToModelMessages,
  streamText,
  toUIMessageStream,
  type UIMessage,
  type UIMessageChunk,
} from "ai";
import * as stet from "stet-library";

const provider = createOpenAICompatible({ name: "mock", baseURL: `${process.env.MODEL_URL}` });
export const limit = stet.limit("model", { concurrency: 10 });

export async function askModel(messages: UIMessage[], draft: stet.Draft<UIMessageChunk>) {
  const reply = streamText({
    model: provider("mock"),
    messages: await convertToModelMessages(messages),
    abortSignal: draft.signal,
    maxRetries: 0,
  });
  // The AI SDK reports a failure as a chunk. Throw it, so that Stet retries the step.
  const onError = (error: unknown) => {
    throw error;
  };
  for await (const chunk of toUIMessageStream({ stream: reply.stream, onError })) {
    draft.append(chunk);
  }
  return await reply.text;
}

export const chat = stet.object({
  name: "Chat",
  scope: "none",
  state: stet.state<{ history: UIMessage[]; answer: string }>(),
  handlers: {
    history: stet.shared(async (context) => (await context.get("history")) ?? []),
    ask: async (context, messages: UIMessage[]): Promise<stet.SharedStream> => {
      const id = context.rand.uuidv4();
      context.set("history", messages);
      context.set("answer", id);
      context.objectSendClient(chat, context.key).answer({ id, messages });
      return context.stream(id).share();
    },
    resume: stet.shared(async (context) => {
      const id = await context.get("answer");
      return id === null ? null : context.stream(id).share();
    }),
    answer: async (context, { id, messages }: { id: string; messages: UIMessage[] }) => {
      const stream = context.stream<UIMessageChunk>(id);
      await stream.create({ closeWithHandler: true });
      const text = await stream.run("ask", (draft) => askModel(messages, draft), { limit });
      context.set("history", [
        ...messages,
        { id, role: "assistant", parts: [{ type: "text", text }] },
      ]);
      context.clear("answer");
    },
  },
});
