// A static page. It calls the handlers of agent.js, and reads their streams, straight from Stet.
import { useChat } from "@ai-sdk/react";
import { createDurableChatTransport } from "@durable-streams/aisdk-transport";
import { createRoot } from "react-dom/client";

const INGRESS_URL = "http://localhost:8080";

// The chat is in the address, so a reload finds it again.
location.hash ||= crypto.randomUUID();
const id = location.hash.slice(1);
const chatUrl = `${INGRESS_URL}/Chat/${encodeURIComponent(id)}`;
const transport = createDurableChatTransport({
  api: `${chatUrl}/ask`,
  reconnectApi: `${chatUrl}/follow`,
});

function Part({ part }) {
  if (part.type === "text") return <p className="text">{part.text}</p>;
  if (part.type === "data-approval" && part.data.path) {
    return (
      <p>
        <a href={INGRESS_URL + part.data.path} target="_blank" rel="noreferrer">
          Approve the refund
        </a>
      </p>
    );
  }
  if (part.type !== "tool-refund") return null;
  return (
    <p>
      <code>
        refund of order {part.input?.order}: {part.output ?? "waiting"}
      </code>
    </p>
  );
}

function Chat({ history }) {
  // A question without an answer means that the agent is at work: read its stream from the start.
  const resume = history.at(-1)?.role === "user";
  const chat = useChat({ id, messages: history, transport, resume });
  const isBusy = chat.status === "submitted" || chat.status === "streaming";
  return (
    <>
      {chat.messages.map((message) => (
        <article key={message.id} className={message.role}>
          {message.parts.map((part, index) => (
            // biome-ignore lint/suspicious/noArrayIndexKey: parts have no id, and no state
            <Part key={index} part={part} />
          ))}
        </article>
      ))}
      {chat.error && <p role="alert">{chat.error.message}. Reload the page to continue.</p>}
      <form action={(form) => void chat.sendMessage({ text: form.get("question") })}>
        <input name="question" aria-label="Question" placeholder="Refund order 7" required />
        <button type="submit" disabled={isBusy}>
          Ask
        </button>
      </form>
    </>
  );
}

const response = await fetch(`${chatUrl}/history`);
const root = createRoot(document.querySelector("main"));
root.render(response.ok ? <Chat history={await response.json()} /> : await response.text());
