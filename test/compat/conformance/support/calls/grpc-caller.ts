/** Calls over gRPC: by name, or each handler as a method. */

import type { SendOptions } from "../http.ts";
import { Answer } from "../http.ts";
import { NotThisWay } from "../way.ts";
import { type CallTarget, readTarget } from "./call-target.ts";
import type { Caller, Outcome, Subject } from "./caller.ts";
import { GrpcClient, jsonAnswer, type Reply, type UnaryOptions } from "./grpc-client.ts";
import { decode, encode, type Fields, jsonOf, toValue } from "./messages.ts";

const INGRESS = "/stet.ingress.v1.Ingress";
const VALUE = "google.protobuf.Value";
const BYTES = "google.protobuf.BytesValue";

/** A call as both forms of gRPC say it. */
interface GrpcCall extends CallTarget {
  readonly input: unknown;
  readonly idempotencyKey: string | undefined;
  readonly limitKey: string | undefined;
  readonly options: UnaryOptions;
}

/** What both forms have in common. */
abstract class GrpcCaller implements Caller {
  protected readonly client: GrpcClient;

  constructor(origin: string) {
    this.client = new GrpcClient(origin);
  }

  /** Calls a handler; the answer has a result, or the id of what was sent. */
  protected abstract start(call: GrpcCall): Promise<Answer>;

  async call(target: string, input?: unknown, options: SendOptions = {}): Promise<Answer> {
    if (options.body !== undefined) throw new NotThisWay("a body as it is belongs to HTTP");
    const metadata: Record<string, string> = {};
    for (const [name, value] of Object.entries(options.headers ?? {})) {
      if (typeof value !== "string") throw new NotThisWay("headers repeat in HTTP");
      metadata[name] = value;
    }
    const {
      "idempotency-key": idempotencyKey,
      "x-restate-limit-key": limitKey,
      ...rest
    } = metadata;
    const { signal, timeoutMs } = options;
    const more = { options: { metadata: rest, signal, timeoutMs }, idempotencyKey, limitKey };
    return await this.start({ ...readTarget(target), input, ...more });
  }

  attach(subject: Subject): Promise<Answer> {
    return this.client.ask(`${INGRESS}/Attach`, invocation(subject), resultOf);
  }

  output(subject: Subject): Promise<Answer> {
    return this.client.ask(`${INGRESS}/Output`, invocation(subject), resultOf);
  }

  complete(awakeableId: string, outcome: Outcome): Promise<Answer> {
    const end = "value" in outcome ? { value: { json: toValue(outcome.value) } } : outcome;
    const request = encode("stet.ingress.v1.CompleteAwakeableRequest", { awakeableId, ...end });
    const path = `${INGRESS}/CompleteAwakeable`;
    return this.client.ask(path, request, () => new Answer(202, {}, new Uint8Array(0)));
  }

  close(): void {
    this.client.close();
  }
}

function invocation(subject: Subject): Buffer {
  return encode("stet.ingress.v1.Invocation", namesOf(subject));
}

function namesOf(subject: Subject): Fields {
  if (typeof subject === "string") return { invocationId: subject };
  if ("workflow" in subject) return { workflow: subject };
  const { idempotencyKey, ...target } = subject;
  return { idempotent: { target, idempotencyKey } };
}

/** Calls that name the handler in the message. */
export class NamingCaller extends GrpcCaller {
  protected start({ input, options, isSend, delay, ...named }: GrpcCall): Promise<Answer> {
    const { service, handler, key, scope, idempotencyKey, limitKey } = named;
    const call = {
      target: { service, handler, key, scope },
      ...(input === undefined ? {} : { input: { json: toValue(input) } }),
      idempotencyKey,
      limitKey,
    };
    if (!isSend) {
      const request = encode("stet.ingress.v1.CallRequest", call);
      return this.client.ask(`${INGRESS}/Call`, request, resultOf, options);
    }
    const request = encode("stet.ingress.v1.SendRequest", { call, delay });
    return this.client.ask(`${INGRESS}/Send`, request, acceptedOf, options);
  }
}

/** Calls in which the path names the handler, and metadata what else there is to say. */
export class MethodCaller extends GrpcCaller {
  readonly #givesBytes: (service: string) => boolean;

  /** @param givesBytes tells whose results are no JSON, as the descriptors of a service do */
  constructor(origin: string, givesBytes: (service: string) => boolean) {
    super(origin);
    this.#givesBytes = givesBytes;
  }

  protected start({ input, options, isSend, delay, ...named }: GrpcCall): Promise<Answer> {
    const { service, handler, key, scope, idempotencyKey, limitKey } = named;
    const isAscii = key === undefined || /^[\x21-\x7e]*$/.test(key);
    const metadata = {
      ...(isAscii ? { "stet-key": key } : { "stet-key-bin": Buffer.from(key) }),
      "stet-scope": scope,
      "stet-limit-key": limitKey,
      "idempotency-key": idempotencyKey,
      "stet-send": isSend ? "true" : undefined,
      "stet-delay": delay,
      ...options.metadata,
    };
    const request = encode(VALUE, input === undefined ? {} : toValue(input));
    const toAnswer = (reply: Reply): Answer => {
      const { headers, message } = reply;
      if (isSend) return jsonAnswer(202, { invocationId: headers["x-restate-id"] }, headers);
      if (!this.#givesBytes(service))
        return jsonAnswer(200, jsonOf(decode(VALUE, message)), headers);
      return bytesAnswer(decode(BYTES, message)["value"] as Buffer | undefined, headers);
    };
    const path = `/${service}/${handler}`;
    return this.client.ask(path, request, toAnswer, { ...options, metadata });
  }
}

function acceptedOf({ message }: Reply): Answer {
  const { invocationId } = decode("stet.ingress.v1.SendResponse", message);
  return jsonAnswer(202, { invocationId }, { "x-restate-id": String(invocationId) });
}

function resultOf({ message }: Reply): Answer {
  const result = decode("stet.ingress.v1.Result", message);
  const output = (result["output"] ?? {}) as { json?: Fields; data?: Buffer };
  const headers = { "x-restate-id": String(result["invocationId"]) };
  if (output.json === undefined) return bytesAnswer(output.data, headers);
  return jsonAnswer(200, jsonOf(output.json), headers);
}

function bytesAnswer(bytes: Buffer = Buffer.alloc(0), headers: Reply["headers"]): Answer {
  return new Answer(200, headers, bytes);
}
