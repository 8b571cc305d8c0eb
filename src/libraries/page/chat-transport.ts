/** A transport for `useChat` of the AI SDK. Its types are structural, so it imports no AI SDK. */
import { warnOfUnknown } from "#libraries/client/options";
import { StetError } from "./errors.ts";
import { type FollowOptions, follow, type StreamAddress, type StreamSource } from "./follow.ts";
import { isReset } from "./resets.ts";

export interface ChatRequest<Message> {
  readonly chatId: string;
  /** The whole conversation, as the page has it. The last message is the new one. */
  readonly messages: Message[];
  readonly trigger: "submit-message" | "regenerate-message";
}

export interface ChatTransportOptions<Message> {
  /** Starts an answer, and returns the address of its stream. The stream must close at its end. */
  send(request: ChatRequest<Message>): Promise<StreamAddress>;
  /** Returns a new address of the chat's unfinished answer, or nothing if there is none. */
  resume(request: { readonly chatId: string }): Promise<StreamAddress | null | undefined>;
  /** An end user's token or a function that returns one, for addresses without a token. */
  readonly token?: FollowOptions["token"];
  /** Tells the page when the connection is lost, and when it is back. */
  onReconnecting?(isReconnecting: boolean): void;
}

interface Abortable {
  readonly abortSignal?: AbortSignal | undefined;
}

export interface ChatTransport<Message, Chunk> {
  /** Tells the AI SDK that a resumed stream begins at the start of the answer. */
  readonly resumeStreamIsReplay: true;
  sendMessages(request: ChatRequest<Message> & Abortable): Promise<ReadableStream<Chunk>>;
  reconnectToStream(
    request: { readonly chatId: string } & Abortable,
  ): Promise<ReadableStream<Chunk> | null>;
}

/** The handler appends the chunks of `toUIMessageStream`, with one model request in each step. */
export function chatTransport<Message, Chunk = never>(
  options: ChatTransportOptions<Message>,
): ChatTransport<Message, Chunk> {
  warnOfUnknown(options, "chatTransport", "send, resume, token, onReconnecting");
  const read = (first: StreamAddress, chatId: string, signal: AbortSignal | undefined) => {
    let uses = 0;
    // If the answer has ended meanwhile, only the first address can still give its last chunks.
    const source = async () =>
      uses++ === 0 ? first : ((await options.resume({ chatId })) ?? first);
    return readChunks<Chunk>(source, signal, options);
  };
  return {
    resumeStreamIsReplay: true,
    async sendMessages({ chatId, messages, trigger, abortSignal }) {
      return read(await options.send({ chatId, messages, trigger }), chatId, abortSignal);
    },
    async reconnectToStream({ chatId, abortSignal }) {
      const address = await options.resume({ chatId });
      return address ? read(address, chatId, abortSignal) : null;
    },
  };
}

function readChunks<Chunk>(
  source: StreamSource,
  outer: AbortSignal | undefined,
  { token, onReconnecting }: Pick<ChatTransportOptions<never>, "token" | "onReconnecting">,
): ReadableStream<Chunk> {
  const cancelled = new AbortController();
  const signal = outer ? AbortSignal.any([outer, cancelled.signal]) : cancelled.signal;
  let wasReconnecting = false;
  const report = (isReconnecting: boolean): void => {
    if (isReconnecting !== wasReconnecting) onReconnecting?.(isReconnecting);
    wasReconnecting = isReconnecting;
  };
  async function* chunks(): AsyncGenerator<Chunk, void> {
    try {
      for await (const { received, status, startedOver } of follow(source, { signal, token })) {
        if (startedOver) throw new StetError("not-found", "The stream of this answer is gone");
        report(status === "reconnecting");
        for (const chunk of received) {
          if (!isReset(chunk)) yield chunk as Chunk;
          else if (chunk.drop > 0) yield { type: "reset-step" } as Chunk;
        }
      }
    } finally {
      report(false);
    }
  }
  const iterator = chunks();
  return new ReadableStream<Chunk>({
    async pull(controller) {
      const next = await iterator.next();
      if (cancelled.signal.aborted) return;
      if (next.done) controller.close();
      else controller.enqueue(next.value);
    },
    cancel: () => cancelled.abort(),
  });
}
