// A page with `useChat`. docs/agents.md prints parts of this file.
import { useChat } from "@ai-sdk/react";
import type { UIMessage } from "ai";
import { createRoot } from "react-dom/client";
import { chatTransport, connect } from "stet-library/page";
import type { chat } from "./chat.ts";

const id = "one";
const chats = connect({ url: location.hash.slice(1) }).objects<typeof chat>("Chat");
const transport = chatTransport<UIMessage>({
  send: ({ chatId, messages }) => chats.get(chatId).call.ask(messages),
  resume: ({ chatId }) => chats.get(chatId).call.resume(),
});

function Chat({ history }: { history: UIMessage[] }) {
  const { messages, sendMessage, status, error } = useChat({
    id,
    messages: history,
    transport,
    resume: true,
  });
  return (
    <>
      {messages.map(({ id, role, parts }) => (
        <p key={id} className={role}>
          {parts.map((part) => (part.type === "text" ? part.text : "")).join("")}
        </p>
      ))}
      <output>{error?.message ?? status}</output>
      <button type="button" onClick={() => void sendMessage({ text: "Hello" })}>
        Ask
      </button>
    </>
  );
}

const history = await chats.get(id).call.history();
createRoot(document.querySelector("main") as Element).render(<Chat history={history} />);
