import { urlPath } from "#base/url-path";
import { describeRedirect } from "#core/errors/app-refusals";
import type { Manifest, ServiceType, Uint64Halves } from "#core/model/index";
import {
  CONTROL_TYPES,
  chooseProtocolVersion,
  DISCOVERY_ACCEPT,
  DISCOVERY_PATH,
  decodeErrorMessage,
  FrameDecoder,
  invocationContentType,
  PROTOCOL_VERSION_MAX,
  type ProtocolVersion,
  parseManifest,
} from "#core/service-protocol/index";
import type { Transport } from "#runtime/invoker/index";
import {
  createTransport,
  deploymentPath,
  encodeReplay,
  fetchWholeResponse,
} from "#runtime/invoker/index";
import {
  hasRecordedStep,
  journalWithGuardStep,
  type RecordedCall,
  rebuildInitialState,
} from "./recorded-call.ts";
import { type HandlerStopMessage, judgeReplay, type ReplayVerdict } from "./verdict.ts";

/** Sends a POST request to a deployment, and resolves with the response whatever its status. */
export type PostToDeployment = (request: {
  readonly path: string;
  readonly headers: readonly (readonly [name: string, value: string])[];
  readonly body: Uint8Array;
}) => Promise<{ readonly status: number; readonly body: Uint8Array }>;

interface Callee {
  readonly service: string;
  readonly handler: string;
  /** Null if the type of the service is unknown. */
  readonly serviceType: ServiceType | null;
}

interface RunOptions {
  readonly count: number;
  readonly version: ProtocolVersion;
  /** If undefined, the replay uses the call's own seed. */
  readonly randomSeed: Uint64Halves | undefined;
}

const DISCOVERY_MS_MAX = 30_000;
const REPLAY_MS_MAX = 30_000;
const ANSWER_BYTES_MAX = 64 * 1024 * 1024;

/** Thrown if a deployment, or a proxy in front of it, responds with a status other than 200. */
export class DeploymentStatusError extends Error {
  readonly status: number;

  constructor(status: number, location?: string) {
    super(`It answers with status ${status}${describeRedirect(status, location)}`);
    this.status = status;
  }
}

/** A deployment that recorded calls are replayed against; it need not be registered. */
export class ReplayTarget {
  readonly #exchange: PostToDeployment;
  readonly manifest: Pick<Manifest, "services" | "minProtocolVersion" | "maxProtocolVersion">;
  readonly close: () => Promise<void>;

  /** Creates a target for a deployment whose manifest is already known. */
  constructor(
    manifest: ReplayTarget["manifest"],
    exchange: PostToDeployment,
    close = async () => {},
  ) {
    this.#exchange = exchange;
    this.manifest = manifest;
    this.close = close;
  }

  /**
   * Connects to a deployment and fetches its manifest.
   *
   * @param extraHeaders the headers to add to every request
   * @throws Error if the deployment does not return a valid manifest
   */
  static async open(
    uri: string,
    usesHttp1: boolean,
    extraHeaders: Readonly<Record<string, string>> = {},
  ): Promise<ReplayTarget> {
    const extra = Object.entries(extraHeaders).map(
      ([name, value]) => [name.toLowerCase(), value] as const,
    );
    const transport = createTransport({ uri, protocol: usesHttp1 ? "http1" : "h2" });
    try {
      const { status, headers, body } = await fetchWholeResponse(transport, {
        method: "GET",
        path: deploymentPath(uri, DISCOVERY_PATH),
        headers: [["accept", DISCOVERY_ACCEPT], ...extra],
        timeoutMs: DISCOVERY_MS_MAX,
        bodyBytesMax: ANSWER_BYTES_MAX,
      });
      if (status !== 200) throw new DeploymentStatusError(status, headers.get("location"));
      const parsed = parseManifest(headers.get("content-type"), body);
      if (!parsed.ok) throw new Error(parsed.message);
      const exchange = exchangeOver(transport, uri, extra);
      return new ReplayTarget(parsed.manifest, exchange, () => transport.close());
    } catch (error) {
      await transport.close();
      throw error;
    }
  }

  /** Returns the reason why the code cannot serve any call of a handler, or undefined if it can. */
  findMissing({ service, handler, serviceType }: Callee): string | undefined {
    const described = this.manifest.services.find(({ name }) => name === service);
    if (!described?.handlers.some(({ name }) => name === handler)) {
      return `There is no handler ${service}/${handler}`;
    }
    if (serviceType === null || described.type === serviceType) return undefined;
    const [before, now] = [serviceType, described.type].map((type) => type.replace("-", " "));
    return `${service} was a ${before}, and is a ${now} now`;
  }

  /**
   * Replays a call to the end of its journal, without running any function in `ctx.run`. A call
   * without a step needs only its handler, and the deployment gets no request for it.
   */
  async replay(call: RecordedCall): Promise<ReplayVerdict> {
    const refuse = (message: string): ReplayVerdict => ({ kind: "differs", step: 0, message });
    const missing = this.findMissing(call.target);
    if (missing !== undefined) return refuse(missing);
    const { minProtocolVersion: min, maxProtocolVersion: max } = this.manifest;
    const { protocolVersion: pinned } = call;
    if (pinned !== undefined && call.hasEnded !== true && (pinned < min || pinned > max)) {
      return refuse(`The call uses protocol version ${pinned}; the new SDK has ${min} to ${max}`);
    }
    if (!hasRecordedStep(call)) return { kind: "same" };
    const version =
      chooseProtocolVersion({ min, max }, pinned ?? PROTOCOL_VERSION_MAX - 1) ??
      chooseProtocolVersion({ min, max }, max);
    if (version === undefined) throw new Error(`It speaks only versions ${min} to ${max}`);
    const withSeed = (randomSeed?: Uint64Halves): Promise<ReplayVerdict> =>
      judgeReplay(call, (count, entries = call.entries) =>
        this.#run({ ...call, entries }, { count, version, randomSeed }),
      );
    if (call.randomSeed !== undefined) return await withSeed(call.randomSeed);
    // Restate and earlier versions of Stet do not show which seed a restarted call uses. Try each
    // seed, and keep the replay that gets furthest.
    let verdict = await withSeed();
    for (const seed of call.earlierSeeds ?? []) {
      if (verdict.kind === "same") break;
      const other = await withSeed(seed);
      if (other.kind === "same" || (other.step ?? Infinity) > (verdict.step ?? Infinity)) {
        verdict = other;
      }
    }
    return verdict;
  }

  /** Runs the handler with the first `count` steps of a call, and returns how it stopped. */
  async #run(
    call: RecordedCall,
    { count, version, randomSeed }: RunOptions,
  ): Promise<HandlerStopMessage> {
    const { id, target, createdAtMs, idempotencyKey, limitKey, libraryOrder } = call;
    const entries = journalWithGuardStep(call.entries, count);
    const input = {
      target,
      entries,
      createdAtMs,
      randomSeed,
      rerunTag: call.rerunTag,
      limitKey,
      idempotencyKey,
      traceParent: undefined,
      pinnedDeploymentId: undefined,
      pinnedProtocolVersion: undefined,
    };
    const nowMs = Date.now();
    const state = rebuildInitialState(entries);
    const details = { version, libraryOrder, state, retryCount: 0, nowMs };
    const body = Buffer.concat(encodeReplay(id, input, details));
    const contentType = invocationContentType(version);
    const answer = await this.#exchange({
      path: urlPath`/invoke/${target.service}/${target.handler}`,
      headers: [
        ["content-type", contentType],
        ["accept", contentType],
        ["x-restate-invocation-id", id],
        // With this header, the libraries do not log the mismatch at the guard step.
        ["stet-replay-check", "1"],
      ],
      body,
    });
    if (answer.status !== 200) throw new DeploymentStatusError(answer.status);
    return stopOf(answer.body);
  }
}

/**
 * Reads from a deployment's response how the handler stopped.
 *
 * @throws Error if the response has neither an error nor a suspension, which an SDK sends for a
 *   guarded journal
 */
function stopOf(answer: Uint8Array): HandlerStopMessage {
  const decoder = new FrameDecoder(ANSWER_BYTES_MAX);
  decoder.push(answer);
  for (let frame = decoder.next(); frame?.kind === "frame"; frame = decoder.next()) {
    if (frame.type === CONTROL_TYPES.error) return decodeErrorMessage(frame.body);
    if (frame.type === CONTROL_TYPES.suspension) return { suspension: Buffer.from(frame.body) };
  }
  throw new Error("Its answer is cut off, or does not come from an SDK");
}

function exchangeOver(
  transport: Transport,
  uri: string,
  extraHeaders: Parameters<PostToDeployment>[0]["headers"],
): PostToDeployment {
  return ({ path, headers, ...request }) =>
    fetchWholeResponse(transport, {
      ...request,
      method: "POST",
      headers: [...headers, ...extraHeaders],
      path: deploymentPath(uri, path),
      timeoutMs: REPLAY_MS_MAX,
      bodyBytesMax: ANSWER_BYTES_MAX,
    });
}
