/** Unary calls over gRPC whose ends have the form of an HTTP answer, so that checks can compare. */

import type { ServiceError } from "@grpc/grpc-js";
import { Client, credentials, Metadata, status } from "@grpc/grpc-js";

import { ERRORS } from "../../../../../src/core/errors/index.ts";
import { Answer } from "../http.ts";
import { decode } from "./messages.ts";

/** What goes out beside the message. */
export interface UnaryOptions {
  readonly metadata?: Readonly<Record<string, string | Buffer | undefined>>;
  readonly signal?: AbortSignal | undefined;
  readonly timeoutMs?: number | undefined;
}

/** The message that came back, with its metadata. */
export interface Reply {
  readonly message: Buffer;
  readonly headers: Record<string, string | undefined>;
}

interface ErrorInfo {
  readonly reason: string;
  readonly metadata?: Readonly<Record<string, string>>;
}

const MESSAGE_BYTES_MAX = 128 * 1024 * 1024;
const ANSWER_TIMEOUT_MS = 60_000;
const ERROR_INFO = "type.googleapis.com/google.rpc.ErrorInfo";
/** What an `ErrorInfo` says of a failed handler besides its own metadata. */
const OWN_FACTS = new Set(["code", "invocation_id"]);

/** Calls methods of one server. */
export class GrpcClient {
  readonly #client: Client;

  constructor(origin: string) {
    this.#client = new Client(new URL(origin).host, credentials.createInsecure(), {
      "grpc.max_receive_message_length": MESSAGE_BYTES_MAX,
      "grpc.max_send_message_length": MESSAGE_BYTES_MAX,
      "grpc.initial_reconnect_backoff_ms": 100,
      "grpc.max_reconnect_backoff_ms": 1_000,
    });
  }

  /** Calls a method; a status other than OK becomes the answer that HTTP would have. */
  async ask(
    path: string,
    message: Buffer,
    toAnswer: (reply: Reply) => Answer,
    options: UnaryOptions = {},
  ): Promise<Answer> {
    try {
      return toAnswer(await this.#send(path, message, options));
    } catch (error) {
      return answerOf(error);
    }
  }

  close(): void {
    this.#client.close();
  }

  #send(path: string, message: Buffer, options: UnaryOptions): Promise<Reply> {
    const metadata = new Metadata();
    for (const [name, value] of Object.entries(options.metadata ?? {})) {
      if (value !== undefined) metadata.set(name, value);
    }
    const { promise, resolve, reject } = Promise.withResolvers<Reply>();
    const headers: Record<string, string | undefined> = {};
    const same = (bytes: Buffer) => bytes;
    const deadline = Date.now() + (options.timeoutMs ?? ANSWER_TIMEOUT_MS);
    const calling = this.#client.makeUnaryRequest(
      path,
      same,
      same,
      message,
      metadata,
      { deadline },
      (error, answered) => {
        if (error === null) resolve({ message: answered ?? Buffer.alloc(0), headers });
        else reject(error);
      },
    );
    calling.on("metadata", (received: Metadata) => {
      for (const [name, value] of Object.entries(received.getMap())) headers[name] = String(value);
    });
    options.signal?.addEventListener("abort", () => calling.cancel(), { once: true });
    return promise;
  }
}

/** @throws the error itself if no server said it */
function answerOf(error: unknown): Answer {
  const { metadata, details, code } = error as Partial<ServiceError>;
  const packed = metadata?.get("grpc-status-details-bin")[0];
  if (!Buffer.isBuffer(packed)) throw error;
  const { details: found = [], message } = decode("google.rpc.Status", packed) as {
    message?: string;
    details?: { typeUrl: string; value: Buffer }[];
  };
  const detail = found.find((item) => item.typeUrl === ERROR_INFO);
  if (detail === undefined || message !== details || code === status.OK) throw error;
  const info = decode("google.rpc.ErrorInfo", detail.value) as unknown as ErrorInfo;
  return info.reason === "INVOCATION_FAILED" ? failure(info, message) : refusal(info, message);
}

function failure({ metadata = {} }: ErrorInfo, message = ""): Answer {
  const own = Object.entries(metadata).filter(([name]) => !OWN_FACTS.has(name));
  const code = Number(metadata["code"]);
  const more = own.length === 0 ? {} : { metadata: Object.fromEntries(own) };
  const headers = { "x-restate-id": metadata["invocation_id"] };
  return jsonAnswer(statusOf(code), { code, message, ...more, source: "invocation" }, headers);
}

function refusal({ reason }: ErrorInfo, message = ""): Answer {
  const code = ERRORS[reason as keyof typeof ERRORS].status;
  return jsonAnswer(code, { code, message, source: "ingress" });
}

/** HTTP answers a code that is no status with 500. */
function statusOf(code: number): number {
  return code >= 100 && code < 1000 ? code : 500;
}

/** An answer with a JSON body. */
export function jsonAnswer(
  code: number,
  json: unknown,
  headers: Record<string, string | undefined> = {},
): Answer {
  const known = Object.entries(headers).filter(([, value]) => value !== undefined);
  const all = { "content-type": "application/json", ...Object.fromEntries(known) };
  return new Answer(code, all, Buffer.from(JSON.stringify(json)));
}
