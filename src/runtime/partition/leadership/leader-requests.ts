import type { ProposeResult } from "#cluster";
import type { ServerError } from "#core/errors/index";
import type { InvocationId } from "#core/model/index";
import { payloadBytesOf } from "#core/records/command-kinds";
import type { Command, RequestId } from "#core/state-machine/index";
import type { PartitionStore } from "#runtime/partition-store/index";
import type { WaitingCaller } from "../caller.ts";
import type { PartitionReply, PartitionRequest } from "../client.ts";
import { type BuiltCommand, buildLogCommand, type LoggedRequest } from "../rpc/build-command.ts";
import { submitSignalAndCheckKey } from "../rpc/encrypt-request.ts";
import { serveReadRequest } from "../rpc/read-reply.ts";
import { encryptRequest } from "../rpc/request-kinds.ts";
import type { AttemptsElsewhere } from "./attempts-elsewhere.ts";
import { awaitStepOrEnd } from "./await-step-or-end.ts";
import type { LeaderOptions } from "./leader-options.ts";
import { PendingReplies } from "./pending-replies.ts";
import { precompressCommand } from "./precompression.ts";
import { LARGE_PROPOSAL_BYTES, type ProposalBacklog } from "./proposal-backlog.ts";
import { proposalRefusalError, requestAbortedError } from "./refusals.ts";

/** Describes the caller of a request that goes through the log. */
interface RequestSource {
  readonly deduplicationId: string | undefined;
  readonly caller: WaitingCaller | undefined;
  /** If the outcome is still unknown after this time, the leader replies `accepted`. */
  readonly waitMs: number | undefined;
}

/** Answers a leader's requests: it serves a read from the tables, and proposes any other. */
export class LeaderRequests {
  readonly replies: PendingReplies;
  readonly #options: LeaderOptions;
  readonly #backlog: ProposalBacklog;
  readonly #elsewhere: AttemptsElsewhere;
  #isClosed = false;
  // `buildLogCommand` gets the following on every request. As fields, they are allocated once.
  readonly #read: PartitionStore["read"] = (query) => this.#options.store.read(query);
  readonly #triggers = { lastMs: 0 };
  readonly #awaitStepOrEnd = (id: InvocationId) =>
    awaitStepOrEnd(id, this.#options.services, this.#elsewhere);

  constructor(options: LeaderOptions, backlog: ProposalBacklog, elsewhere: AttemptsElsewhere) {
    this.#options = options;
    this.#backlog = backlog;
    this.#elsewhere = elsewhere;
    this.replies = new PendingReplies(options.partitionId, options.epoch);
  }

  close(): void {
    this.#isClosed = true;
    this.replies.rejectAll();
  }

  answer(
    request: PartitionRequest,
    deduplicationId: string | undefined,
    caller: WaitingCaller | undefined,
  ): Promise<PartitionReply> {
    const { services, store } = this.#options;
    if (request.kind === "get-invocation-output" || request.kind === "peek-promise") {
      const read = () => store.read((state) => serveReadRequest(state, request));
      return Promise.resolve(this.#options.confirm()?.then(read) ?? read());
    }
    const encryption = services.encryption?.();
    try {
      if (encryption?.isActive !== true) return this.#submit(request, deduplicationId, caller);
      const submit = (encrypted: LoggedRequest) => {
        const send = () => this.#submit(encrypted, deduplicationId, caller);
        if (encrypted.kind !== "append-signal") return send();
        return submitSignalAndCheckKey(encrypted, encryption, store, send);
      };
      const encrypted = encryptRequest(request, encryption, store);
      return encrypted instanceof Promise ? encrypted.then(submit) : submit(encrypted);
    } catch (error) {
      return Promise.reject(error);
    }
  }

  #submit(
    request: LoggedRequest,
    deduplicationId: string | undefined,
    caller: WaitingCaller | undefined,
  ): Promise<PartitionReply> {
    const { services } = this.#options;
    const command = buildLogCommand(request, {
      read: this.#read,
      schema: services.schema(),
      encryption: services.encryption?.(),
      builtIn: services.builtIn,
      clock: services.clock,
      random: services.random,
      format: services.format(),
      triggers: this.#triggers,
      awaitStepOrEnd: this.#awaitStepOrEnd,
    });
    const waitMs = request.kind === "patch-state" ? request.waitMs : undefined;
    const from = { deduplicationId, caller, waitMs };
    if (command instanceof Promise)
      return command.then((built) => this.#proposeRequest(built, from));
    return this.#proposeRequest(command, from);
  }

  #proposeRequest(
    command: BuiltCommand,
    { deduplicationId, caller, waitMs }: RequestSource,
  ): Promise<PartitionReply> {
    // Leadership may have ended while the command was built, and a later leader would not know
    // about this caller.
    if (this.#isClosed) return Promise.reject(this.#refusalOf("not-leader"));
    if ("reply" in command) {
      // A retried request may find nothing to do because its first try succeeded: use the stored
      // reply.
      const { store } = this.#options;
      const known = deduplicationId && store.replies.find(deduplicationId);
      const reply = known || command.reply;
      return this.#options.confirm()?.then(() => reply) ?? Promise.resolve(reply);
    }
    const { requestId, reply } = this.replies.register();
    const requested = command({ requestId, deduplicationId });
    const onApplied = waitMs === undefined ? undefined : () => this.#acceptAfter(waitMs, requestId);
    const ready = precompressCommand(requested, this.#options.services);
    const isQueued = ready !== undefined && this.#queue(requested, requestId, onApplied, ready);
    const result = isQueued ? "accepted" : this.#options.propose(requested, onApplied);
    const isTaken =
      result === "accepted" ||
      (result === "overloaded" && this.#queue(requested, requestId, onApplied));
    if (isTaken) {
      caller?.onAbandoned(() => this.replies.refuse(requestId, requestAbortedError()));
      return reply;
    }
    this.replies.withdraw(requestId);
    return Promise.reject(this.#refusalOf(result));
  }

  /** Replies `accepted` after `waitMs`, unless the outcome is known earlier. */
  #acceptAfter(waitMs: number, requestId: RequestId): void {
    this.#options.services.scheduler.after(waitMs, () => {
      this.replies.answer(requestId, { kind: "accepted" });
    });
  }

  /**
   * Queues a large request until it is compressed and the log has space. Returns false if too
   * much is queued already, or if the request is small: a small one is refused only when there are
   * too many requests.
   */
  #queue(requested: Command, requestId: RequestId, onApplied?: () => void, ready?: Promise<void>) {
    const { waitingRequests } = this.#options.services;
    // Clear `isFresh`, which claims that the invocation cannot exist yet. A retry of this request
    // may reach the log while this copy waits.
    const command = requested.kind === "invoke" ? { ...requested, isFresh: undefined } : requested;
    const bytes = payloadBytesOf(command);
    if (bytes <= LARGE_PROPOSAL_BYTES || !waitingRequests.takeEvenIfOversized(bytes)) return false;
    const propose = () => {
      const result = this.#options.propose(command, onApplied);
      if (result === "overloaded") return false;
      waitingRequests.release(bytes);
      if (result !== "accepted") this.replies.refuse(requestId, this.#refusalOf(result));
      return true;
    };
    const drop = () => waitingRequests.release(bytes);
    this.#backlog.push({ sender: `request ${requestId.sequence}`, bytes, ready, propose, drop });
    return true;
  }

  #refusalOf(result: Exclude<ProposeResult, "accepted">): ServerError {
    const { partitionId, services } = this.#options;
    const isAlone = services.replicaNodes(partitionId).length < 2;
    return proposalRefusalError(result, { partitionId, isAlone });
  }
}
