import type { ContractRegistry } from "#api/contracts/index";
import type { ByteBudget } from "#async/byte-budget";
import type { Clock } from "#base/clock";
import type { Random } from "#base/random";
import type { ChangeFeed } from "#connectors/change-feed/change-feed";
import type { ServerError } from "#core/errors/index";
import type { ConnectionFacts } from "#platform/listener/connection-facts";
import type { IngressResponse } from "#platform/listener/server-exchange";
import type { StreamedResponse } from "#platform/listener/streamed-response";
import type { CallTracer } from "#runtime/calls/call-tracer";
import type { HandlerCache } from "#runtime/calls/handler-cache";
import type { FlowFeatures } from "#runtime/calls/scope-checks";
import type { ObjectLists } from "#runtime/objects/object-lists";
import type { Admission, PartitionClient } from "#runtime/partition/index";
import type { LinkFacts, LinkRequest } from "#runtime/partition/inspection/link-question";
import type { Audit } from "#security/audit/no-audit";
import type { Authorizer } from "#security/auth/authorizer";
import type { FindProviderToken } from "#security/auth/without-credentials";
import type { TokenRestrictions } from "#security/permissions/limits";
import type { GatePartitions } from "#runtime/submit/record-gate";
import type { SigningKeys } from "#security/signing/signing-keys";
import type { IngressRequest } from "./ingress-request.ts";

/** Takes handlers that dial in, instead of being reached. */
export interface DialInService {
  /** Why a process may not; undefined if all is well. */
  findProblem(secret: string | undefined, connection: ConnectionFacts): string | undefined;
  /** Carries one request over a stream of theirs: parts of the answer in, of the request out. */
  carry(
    facts: {
      readonly name: string;
      readonly process: string;
      readonly stream: string | undefined;
    },
    answers: AsyncIterator<Uint8Array>,
    signal: AbortSignal,
  ): AsyncIterable<Uint8Array>;
  /** Takes a piece of an answer that comes in a request of its own. */
  takePiece(
    facts: { readonly stream: string; readonly number: number },
    parts: AsyncIterator<Uint8Array>,
  ): AsyncIterable<Uint8Array>;
  /** The nodes there are, now and after every change. */
  follow(signal: AbortSignal): AsyncIterable<Uint8Array>;
  readonly nodeId: number;
  /** Called with the URL of the ingress for other machines, once it is open. */
  advertise(url: string): void;
  /** No more processes are taken: those that wait go to other nodes. */
  retire(): void;
}

/** Finds contracts by the protobuf service that they are for. */
export type ContractSource = Pick<ContractRegistry, "find" | "all">;

/** What the route of signed links needs besides the partitions. */
export interface LinkServices {
  readonly keys: Pick<SigningKeys, "verify">;
  /** Records refused links, also if it records no calls. */
  readonly audit: Pick<Audit, "refuse">;
  inspect(request: LinkRequest): Promise<LinkFacts>;
  pause(durationMs: number): Promise<void>;
}

export interface RouteEnvironment {
  readonly handlers: HandlerCache;
  /** Waits until `handlers` knows all that is registered; false if the node cannot find out. */
  readonly catchUp?: (() => Promise<boolean>) | undefined;
  readonly partitions: PartitionClient;
  /** Answers the questions of `RecordGate`, whatever the token may see. */
  readonly leaders: GatePartitions;
  /** Paces new calls; without it, all start at once. */
  readonly admission?: Admission | undefined;
  readonly random: Random;
  readonly clock: Clock;
  readonly features: FlowFeatures;
  /** Integrations of Restate may push records. */
  readonly takesIngestion: boolean;
  readonly dialIns: DialInService | undefined;
  /** Loads the change feed. */
  readonly changeFeed?: (() => Promise<ChangeFeed>) | undefined;
  /** Messages that users have given their services. */
  readonly contracts: ContractSource | undefined;
  readonly links?: LinkServices | undefined;
  readonly objects?:
    | { readonly lists: Pick<ObjectLists, "list">; isPublic(service: string): boolean }
    | undefined;
  /** Largest body, and what a packed one may become. */
  readonly requestBytesMax: number;
  /** What arrives, over all connections. */
  readonly bodies: ByteBudget;
  /** Aborts when the node is about to stop: streams that would never end go elsewhere. */
  readonly stopping: AbortSignal;
  /** Asks for tokens; undefined: everyone may call. */
  readonly authorizer: Authorizer | undefined;
  /** Undefined on nodes that know no identity provider. */
  readonly findProviderToken?: FindProviderToken | undefined;
  /** Of the token of the request; `partitions` keeps to them. */
  readonly limits: TokenRestrictions | undefined;
  /** Told of requests outside of these limits. */
  readonly onOutside?: (() => void) | undefined;
  /** Undefined unless the node exports traces. */
  readonly tracer?: CallTracer | undefined;
  /** Why a scope takes no calls any more; undefined if it does. */
  readonly problemOfScope?: ((scope: string | undefined) => ServerError | undefined) | undefined;
  /** Records every request that is let in; undefined: only refusals are recorded. */
  readonly audit: Audit | undefined;
  /** Records readers of the change feed, with or without an authorizer. */
  readonly feedAudit?: Audit | undefined;
}

/** A response that is complete, or made while it is sent. */
export type RouteResponse = IngressResponse | StreamedResponse;

/** Response of a route, at once or later. Refusals are thrown, or rejected, as `IngressError`. */
export type RouteAnswer = RouteResponse | Promise<RouteResponse>;

/** Answers the requests of one family of paths. */
export type Route = (request: IngressRequest, environment: RouteEnvironment) => RouteAnswer;
