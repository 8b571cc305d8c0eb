// The agent. Each conversation is an object of a tenant, with one stream that its pages follow.
// Its key names its user, as in `users/ada/7`, so only that user's token reaches it.
import * as stet from "stet-library";
import { askModel, estimateTokens, type Message, type ToolCall } from "./model.ts";
import { shop } from "./shop.ts";

const QUESTION_CHARACTERS_MAX = 2_000;
/** The model sees only the latest messages, so a long conversation does not cost ever more. */
const HISTORY_MESSAGES_MAX = 20;
/** A model that keeps calling tools gets this many requests in a turn. */
const REQUESTS_MAX = 5;
const PRIVATE = { options: { ingressPrivate: true } };

/** Tenants take fair turns at the model, and each has a budget. A busy model holds all back. */
export const model = stet.limit("model", {
  concurrency: 20,
  each: { concurrency: 3, budget: { tokens: 100_000, per: "month" }, whenSpent: "refuse" },
});

export type Ending =
  | { outcome: "answered" | "stopped" | "failed" | "rejected" }
  | { outcome: "refused"; resetsAt: string };

/** The messages of a conversation's stream. `id` names a turn, or an approval. */
export type ChatEvent =
  | { type: "question"; id: string; text: string }
  | { type: "start"; id: string }
  | { type: "text"; text: string }
  | ({ type: "end"; id: string } & Ending)
  | { type: "approval"; id: string; title: string }
  | { type: "decision"; id: string; text: string };

interface State {
  title: string;
  touched: number;
  history: Message[];
  /** The turn that is being answered. Its text is in the stream, after `offset`. */
  turn: { id: string; invocation: stet.InvocationId; offset: string };
}

export type Chat = typeof chat;

export const chat = stet.object({
  name: "Chat",
  state: stet.state<State>(),
  index: ["title", "touched"],
  expiresAfter: { days: 30 },
  onExpiry: "forget",
  handlers: {
    /** Returns an address at which a page follows this conversation, for 15 minutes. */
    watch: stet.shared(async (context) => eventsOf(context).share({ expiresIn: { minutes: 15 } })),

    /** Shows a question at once. Its answer waits for the earlier ones. */
    ask: stet.shared(async (context, text: string): Promise<void> => {
      if (typeof text !== "string" || text.trim() === "" || text.length > QUESTION_CHARACTERS_MAX) {
        const message = `A question needs 1 to ${QUESTION_CHARACTERS_MAX} characters.`;
        throw new stet.TerminalError(message, { errorCode: 400 });
      }
      const id = context.rand.uuidv4();
      await eventsOf(context).append({ type: "question", id, text });
      const self = context.objectSendClient(chat, context.key);
      self.answer({ id, text });
      // `tidy` ends a stopped or killed turn. It is sent here, since a kill also ends what `answer`
      // has sent.
      self.tidy();
    }),

    /** Stops this turn, if it is still being answered. */
    stop: stet.shared(async (context, id: string): Promise<void> => {
      const turn = await context.get("turn");
      if (turn && turn.id === id) context.invocation(turn.invocation).cancel();
    }),

    answer: stet.handler(PRIVATE, async (context, { id, text }: Question): Promise<void> => {
      // If this question was queued before the last turn's `tidy`, it ends that turn itself.
      await endTurn(context, { outcome: "stopped" });

      const events = eventsOf(context);
      const { offset } = await events.create({ ttl: { days: 31 }, maxBytes: 2_000_000 });
      context.set("turn", { id, invocation: context.request().id, offset });
      context.set("title", (await context.get("title")) ?? [...text].slice(0, 60).join(""));
      context.set("touched", await context.date.now());
      const history = await remember(context, { role: "user", content: text });
      await events.append({ type: "start", id });
      try {
        // After a stop, the block can do nothing more, even if `allSettled` has caught the error.
        await context.stoppable((context) => converse(context, history));
        await endTurn(context, { outcome: "answered" });
      } catch (error) {
        if (!(error instanceof stet.TerminalError)) throw error;
        if (error instanceof stet.CancelledError) throw error;
        const ending = endingOf(error);
        // In the history, this question would make the model reject all later ones too.
        if (ending.outcome === "rejected") context.set("history", history.slice(0, -1));
        await endTurn(context, ending);
        throw error;
      }
    }),

    tidy: stet.handler(PRIVATE, (context) => endTurn(context, { outcome: "stopped" })),

    /** Waits for a manager. It is shared, so the conversation goes on meanwhile. */
    refund: stet.shared(PRIVATE, async (context, order: number): Promise<void> => {
      const [events, id] = [eventsOf(context), context.rand.uuidv4()];
      const choice = await context.approval({
        title: `Refund order ${order}?`,
        choices: ["Approve", "Decline"],
        timeout: { days: 1 },
        // Whoever has a link can use it, so the user who asks sees only the title.
        show: ({ title }) => events.append({ type: "approval", id, title }),
        send: (request) => mailManager(context.tenant, request),
      });
      if (choice === "Approve") {
        // A step may run twice, so give your payment provider `id` as its idempotency key.
        await context.step("refund", () => shop.refund(context.tenant, order));
      }
      const outcomes = { Approve: "was refunded", Decline: "was declined" };
      const text = `Order ${order} ${choice ? outcomes[choice] : "was not approved in time"}.`;
      context.objectSendClient(chat, context.key).note(text);
      await events.append({ type: "decision", id, text });
    }),

    /** Tells the model what has happened outside of a turn. */
    note: stet.handler(PRIVATE, async (context, content: string): Promise<void> => {
      await remember(context, { role: "system", content });
    }),

    forget: stet.handler(PRIVATE, async (context) => eventsOf(context).delete()),
  },
});

interface Question {
  id: string;
  text: string;
}

/** Asks the model, and runs its tools in parallel, until it has answered without any. */
async function converse(context: stet.ObjectContext<State>, history: Message[]): Promise<void> {
  const messages = [...history];
  for (let request = 0; request < REQUESTS_MAX; request++) {
    const { message, calls } = await eventsOf(context).run(
      "ask the model",
      ({ append, signal }) => askModel(messages, (text) => append({ type: "text", text }), signal),
      {
        limit: model,
        cost: { tokens: estimateTokens(messages) },
        used: ({ tokens }) => ({ tokens }),
        keep: true,
        maxRetryAttempts: 3,
      },
    );
    if (calls.length === 0) return;
    const results = await Promise.allSettled(calls.map((call) => runTool(context, call)));
    messages.push(message);
    for (const [index, result] of results.entries()) {
      const content = result.status === "fulfilled" ? result.value : result.reason.message;
      messages.push({ role: "tool", tool_call_id: calls[index].id, content });
    }
  }
  throw new stet.TerminalError(`The model still calls tools after ${REQUESTS_MAX} requests.`);
}

/** Returns a text for the model. The model reads the message of an error too. */
async function runTool(context: stet.ObjectContext<State>, call: ToolCall): Promise<string> {
  const { order } = JSON.parse(call.input);
  if (!Number.isInteger(order)) throw new stet.TerminalError("The order must be a whole number.");
  if (call.name === "find_order") {
    const find = ({ signal }: stet.StepRun) => shop.find(context.tenant, order, signal);
    return await context.step(`find order ${order}`, find, { maxRetryAttempts: 3 });
  }
  if (call.name !== "refund") throw new stet.TerminalError(`There is no tool ${call.name}.`);
  context.objectSendClient(chat, context.key).refund(order);
  return `A manager has to approve the refund of order ${order}.`;
}

/** A STAND-IN: replace it with a mail to the tenant's manager. */
function mailManager(tenant: string, { title, links }: stet.ApprovalRequest): void {
  const choices = Object.entries(links).map(([choice, link]) => `\n  ${choice}: ${link}`);
  console.log(`To the manager of ${tenant}: ${title}${choices.join("")}`);
}

/** A user's token reads the streams that begin like its keys, so the key comes first. */
function eventsOf(context: stet.Features & { key: string }): stet.Stream<ChatEvent> {
  return context.stream(context.key);
}

function endingOf(error: stet.TerminalError): Ending {
  const resetsAt = error instanceof stet.LimitError ? error.budget?.resetsAt : undefined;
  if (resetsAt) return { outcome: "refused", resetsAt };
  const isHopeless = error instanceof stet.ProviderError && error.kind === "hopeless";
  return { outcome: isHopeless ? "rejected" : "failed" };
}

/** Ends the open turn, if there is one. The history gets the text that pages have shown. */
async function endTurn(context: stet.ObjectContext<State>, ending: Ending): Promise<void> {
  const turn = await context.get("turn");
  if (turn === null) return;
  const history = (await context.get("history")) ?? [];
  const events = await eventsOf(context).messages(turn.offset, { orNone: true });
  const content = events.map((event) => (event.type === "text" ? event.text : "")).join("");
  // Nothing is awaited until the end is appended, so a late stop cannot end the turn twice.
  if (content !== "") context.set("history", [...history, { role: "assistant", content }]);
  context.clear("turn");
  await eventsOf(context).append({ type: "end", id: turn.id, ...ending });
}

async function remember(context: stet.ObjectContext<State>, message: Message): Promise<Message[]> {
  const history = [...((await context.get("history")) ?? []), message].slice(-HISTORY_MESSAGES_MAX);
  context.set("history", history);
  return history;
}
