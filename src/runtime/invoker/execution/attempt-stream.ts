import { errorMessage } from "#base/error-message";
import { isStoreFailure } from "#base/store-failure";
import {
  type AttemptEvent,
  type AttemptFailure,
  type Future,
  type InvocationId,
  type JournalEntry,
  nameOfCommand,
} from "#core/model/index";
import { FrameDecoder, KEEP_ALIVE_TYPE } from "#core/service-protocol/index";
import { advanceAttempt } from "../attempt/advance.ts";
import type {
  Attempt,
  AttemptAction,
  AttemptInputEvent,
  AttemptOutcome,
} from "../attempt/attempt.ts";
import { hasRunningStep, hasUnfinishedStep } from "../attempt/attempt.ts";
import type { IntrusiveQueue, IntrusiveQueueItem } from "../queues/intrusive-queue.ts";
import { parseRetryAfter } from "../retries/retry-after.ts";
import {
  documentedCodeOf,
  HANDLER_NEVER_RAN_STATUSES,
  handlerMayOutliveStream,
  provesHandlerNeverRan,
  type RequestStream,
  type ResponseHeaders,
  type StreamHandlers,
  type Transport,
  type TransportError,
  type TransportRequest,
} from "../transport/transport.ts";
import type {
  AttemptOwner,
  AttemptStreamDependencies,
  AttemptStreamOptions,
  HeldCommand,
} from "./attempt-stream-options.ts";
import { CRASH_MARKER_BYTES_MIN, type CrashSuspects } from "./crash-suspects.ts";
import { LeavingWorker } from "./leaving-worker.ts";
import type { MemoryWaiter } from "./memory-budget.ts";
import { type LongReplay, type ReplayListener, RequestWriter } from "./request-writer.ts";
import { ResponseMemory } from "./response-memory.ts";
import type { AttemptState } from "./signs-of-life.ts";
import { type StreamTimeout, StreamTimer, type TimedStream } from "./stream-timer.ts";

/**
 * Runs one attempt on one stream: feeds events to the attempt's state machine (`attempt/`), and
 * carries out the actions that it returns.
 */
export class AttemptStream
  implements
    StreamHandlers,
    TimedStream,
    IntrusiveQueueItem<AttemptStream>,
    MemoryWaiter,
    ReplayListener
{
  readonly #owner: AttemptOwner;
  readonly #attempt: Attempt;
  readonly #invocationId: InvocationId;
  readonly options: AttemptStreamOptions;
  readonly #environment: AttemptStreamDependencies;
  readonly #decoder: FrameDecoder;
  #request: RequestStream | undefined;
  #writer: RequestWriter | undefined;
  readonly #timer: StreamTimer;
  #leaving: LeavingWorker | undefined;
  /** True once the handler's grace period for ending has expired. */
  #hadGrace = false;
  #isClosed = false;
  /** The events from the received chunk that have not been reported yet. */
  #events: AttemptEvent[] = [];
  #outcome: AttemptOutcome | undefined;
  readonly #memory: ResponseMemory;
  #held: HeldCommand | undefined;

  // This stream's links in the queue of idle streams. Only `IntrusiveQueue` writes these fields.
  line: IntrusiveQueue<AttemptStream> | undefined = undefined;
  before: AttemptStream | undefined = undefined;
  behind: AttemptStream | undefined = undefined;

  /** Value of `x-restate-server` of the response. */
  server: string | undefined;
  /** The transport on which the stream was opened. */
  transport: Transport | undefined;
  /**
   * True while the attempt is over but its handler may still be running. It becomes false when the
   * response ends or the grace period expires, and then `onGone` is called.
   */
  mayStillRun = false;
  /** True if flow control limits had admitted the invocation when the stream opened. */
  isLimited = false;
  /** The deployment has confirmed that it has the request, before the head of its response. */
  isReceived = false;
  /** The code of the transport's error, if one has ended the stream. */
  errorCode: TransportError["code"] | undefined;
  /** True if the attempt failed so early that its handler cannot have run. */
  neverStarted = false;
  /** True if the store has failed during the replay of a long journal. */
  hasFailedRead = false;
  /** The response's status, if it is one with which a proxy reports a failure of its backend. */
  gatewayStatus: number | undefined;
  /** True if the response has the status of a proxy's timeout. 524 is Cloudflare's. */
  hasTimeoutStatus = false;
  /** True if the response has an SDK's status and content type. */
  hasSdkHead = false;
  onGone: (() => void) | undefined;

  constructor(parts: AttemptStreamOptions, environment: AttemptStreamDependencies) {
    this.#owner = parts.owner;
    this.#attempt = parts.attempt;
    this.#invocationId = parts.invocationId;
    this.options = parts;
    this.#environment = environment;
    this.#decoder = new FrameDecoder(environment.limits.messageBytesMax, environment.memory);
    this.#memory = new ResponseMemory(environment, this);
    this.#timer = new StreamTimer(this, environment);
  }

  /** True once the response has begun, whatever its status. */
  get hasHead(): boolean {
    return this.#attempt.hasHead;
  }

  get usesLibrary(): boolean {
    return this.#attempt.context.libraryOrder !== undefined;
  }

  /**
   * True once the handler has sent a journal command or the result of a `ctx.run` step in this
   * attempt.
   */
  get hasProgress(): boolean {
    return this.#attempt.hasProgress;
  }

  /**
   * Returns true once the handler has progressed beyond the previous, failed attempt.
   * @param failedCommand index of the command at which that attempt failed, if known
   */
  isBeyond(failedCommand: number | undefined): boolean {
    const { unfinishedSteps, hasProgress, isAwaiting } = this.#attempt;
    for (const { index } of unfinishedSteps?.values() ?? []) {
      if (index === failedCommand) return false;
    }
    return hasProgress || (isAwaiting && !hasUnfinishedStep(this.#attempt));
  }

  /** The future that the handler reports it is waiting for. */
  get awaitingOn(): Future | undefined {
    return this.#attempt.awaitingOn;
  }

  /** True if the handler has reported that it waits, and nothing was sent to it since. */
  get isAwaiting(): boolean {
    return this.#attempt.isAwaiting;
  }

  /** A handler whose request has ended cannot wait, even if it says so: it is about to suspend. */
  get isAtRest(): boolean {
    return this.#attempt.isAwaiting && this.#attempt.phase === "live";
  }

  /** Whether a `ctx.run` step of the handler may be running. */
  get isInStep(): boolean {
    return hasRunningStep(this.#attempt) || this.hidesSteps;
  }

  get hidesSteps(): boolean {
    return this.#request?.hidesSteps === true;
  }

  /** True while a part of a long journal is unwritten. */
  get isReplaying(): boolean {
    return this.#writer?.isReplaying === true;
  }

  /** The names of the steps that are announced and have no result. */
  get stepNames(): string[] {
    return [...(this.#attempt.unfinishedSteps?.values() ?? [])].map(({ body }) =>
      nameOfCommand(body),
    );
  }

  /** Time since the last message in either direction, or the last sign of life. */
  get silentMs(): number {
    return this.#timer.silentMs;
  }

  /** Starts both timeouts anew, since a step has shown that it still works. */
  noteSignOfLife(): AttemptState {
    if (this.#attempt.phase === "over") return "ended";
    this.#timer.restart();
    return this.#attempt.missesCancellation ? "cancelled" : "running";
  }

  /**
   * Opens the stream and sends the replay.
   * @param replay the Start message, followed by the journal unless `long` supplies it
   */
  open(
    transport: Transport,
    request: TransportRequest,
    replay: readonly Uint8Array[],
    long?: LongReplay,
  ): void {
    this.transport = transport;
    this.#request = transport.open(request, this);
    this.#writer = new RequestWriter(this.#request, this.options, this.#environment);
    if (long === undefined) this.#writer.write(replay);
    else this.#writer.replay(replay, long, this);
    this.#timer.noteActivity();
    if (this.#attempt.phase === "half-closed") {
      this.#timer.restart();
      this.#endRequest();
    }
    this.#arm();
  }

  onReplayProgress(): void {
    this.#noteActivity();
    this.#arm();
  }

  onReplayFailed(error: unknown): void {
    this.neverStarted = true;
    this.hasFailedRead = isStoreFailure(error);
    this.#advanceAndSettle({ kind: "replay-failed", message: errorMessage(error) });
  }

  onDrain(): void {
    if (this.#attempt.phase !== "over") this.#writer?.onDrain();
  }

  notify(entryIndex: number, entry: JournalEntry): void {
    // A notification that does not fit into memory stays on disk, and the next attempt replays it.
    if (this.#writer?.fits(entry.body) === false) this.#endRequestFor({ kind: "close-request" });
    this.#advanceAndSettle({ kind: "notification", entryIndex, entry });
  }

  /** Sends the acknowledgement that a command requested. */
  acknowledgeCommand(commandIndex: number): void {
    this.#advanceAndSettle({ kind: "command-durable", commandIndex });
  }

  /**
   * Acknowledges the result of a `ctx.run` step to the handler, without sending the result back.
   */
  acknowledgeRun(entryIndex: number, completionId: number): void {
    this.#advanceAndSettle({ kind: "run-durable", entryIndex, completionId });
  }

  /**
   * Frees the bytes of the oldest pending report of events, once the partition has applied it.
   *
   * @param leftCount the invocation's reports that are still pending, including flow control
   *   reports, which this stream did not send
   */
  onReportApplied(leftCount: number): void {
    const memory = this.#memory;
    if (memory.unappliedReports <= leftCount) return;
    const wasBehind = memory.isBehind;
    memory.noteReportApplied();
    if (!this.#isClosed) memory.hold(this.#decoder.bufferedBytes);
    if (this.#held !== undefined) this.#lookUp(this.#held);
    if (wasBehind) this.#resumeReading();
  }

  /** Called by `MemoryBudget` when reading of the large message can resume. */
  onMemory(): void {
    this.#memory.awaitsMemory = false;
    this.#noteActivity();
    this.#resumeReading();
  }

  /**
   * Asks the handler to suspend as soon as none of its steps runs.
   * @param withholds sends it nothing meanwhile, so that it starts no more
   */
  askToSuspend({ withholds = false } = {}): void {
    this.#endRequestFor({ kind: "suspension-wanted", withholds });
  }

  stopWithholding(): void {
    this.#advanceAndSettle({ kind: "stop-withholding" });
  }

  /** The index of the first journal entry that the handler may lack. */
  get nextEntryIndex(): number {
    return this.#attempt.lastEntryIndex + 1;
  }

  get takesRunAcks(): boolean {
    return this.#attempt.takesRunAcks;
  }

  #endRequestFor(event: AttemptInputEvent): void {
    if (this.#attempt.phase !== "live") return;
    const isFirst = this.#attempt.suspension === undefined;
    if (isFirst) this.#timer.keepUnusedInactivity();
    this.#advanceAndSettle(event);
    if (isFirst) this.#arm();
  }

  /** Stops reporting the handler's events, and gives the handler a short time to end. */
  abandon(): void {
    if (this.#isClosed) return;
    const isUnsent = !this.#attempt.hasHead && !this.hidesSteps;
    if (isUnsent || this.isReplaying) {
      // The request may not be fully sent yet. Close the stream, so that it never is.
      this.close();
      return;
    }
    this.#attempt.phase = "over";
    this.mayStillRun = true;
    this.#drain();
  }

  /** Resets the stream, and stops reporting. */
  close(): void {
    if (this.#isClosed) return;
    this.#attempt.phase = "over";
    this.mayStillRun = this.isInStep;
    this.#request?.reset();
    this.#finishStream();
  }

  onHead(status: number, headers: ResponseHeaders): void {
    this.neverStarted = HANDLER_NEVER_RAN_STATUSES.has(status);
    const { clock, observer } = this.#environment;
    observer.onResponseHead?.(status, this.options.mode);
    this.server = headers.get("x-restate-server");
    this.hasTimeoutStatus = status === 504 || status === 524;
    if (status >= 502 && status <= 504) this.gatewayStatus = status;
    else this.#environment.onResponse(this.options);
    this.#advanceAndSettle({
      kind: "head",
      status,
      contentType: headers.get("content-type"),
      location: status === 200 ? undefined : headers.get("location"),
      retryAfterMs:
        status === 200 ? undefined : parseRetryAfter(headers.get("retry-after"), clock.nowMs()),
    });
    this.hasSdkHead = this.#attempt.phase !== "over";
  }

  onData(chunk: Uint8Array): void {
    this.#environment.observer.onBytesReceived?.(chunk.length, this.options.mode);
    if (this.#attempt.phase === "over") return;
    if (this.#held === undefined) this.#readMessages(chunk);
    else this.#held.chunks.push(Buffer.from(chunk));
  }

  #readMessages(chunk: Uint8Array): void {
    this.#decoder.push(chunk);
    let isActive = false;
    let suspects: CrashSuspects | undefined;
    const { awaitingOn } = this.#attempt;
    // Stop once the attempt has an outcome: any message after a terminal or failing one is
    // discarded.
    while (this.#outcome === undefined && this.#held === undefined) {
      const frame = this.#decoder.next();
      if (frame === undefined) break;
      // A handler that hangs sends these too, so they must not put off a timeout.
      if (frame.kind === "frame" && frame.type === KEEP_ALIVE_TYPE) continue;
      isActive = true;
      if (frame.kind === "frame") {
        this.#memory.noteMessage(frame.body.length);
        if (frame.body.length >= CRASH_MARKER_BYTES_MIN && suspects === undefined) {
          suspects = this.#environment.suspects;
          suspects?.startsReading(this.#invocationId);
        }
      }
      this.#advance({ kind: "message", frame });
    }
    if (isActive) this.#noteActivity();
    // The request ends before the last result is acknowledged, so the handler starts no more steps.
    if (this.#attempt.suspension !== undefined) this.#advance({ kind: "suspension-wanted" });
    this.#memory.hold(this.#decoder.bufferedBytes);
    if (this.#environment.memory.isExceeded && this.#outcome === undefined) {
      this.#advance({ kind: "out-of-memory" });
    }
    this.#settle();
    if (this.#attempt.awaitingOn !== awaitingOn) this.#owner.onAwaiting(this);
    suspects?.hasRead(this.#invocationId);
    if (this.#held !== undefined) this.#lookUp(this.#held);
    else if (this.#attempt.phase === "over") this.#memory.freeLarge();
    else if (!this.#memory.reserve(this.#decoder.awaitedBytes)) this.#request?.pauseReading();
  }

  /** Starts a command's lookup once earlier ones are applied, so that it sees their changes. */
  #lookUp(held: HeldCommand): void {
    const isEarly = this.#memory.unappliedReports > 0;
    if (held.isLookupStarted || isEarly || this.#attempt.phase === "over") return;
    held.isLookupStarted = true;
    held.late.lookUp((resolved) => {
      this.#held = undefined;
      if (this.#attempt.phase !== "over") {
        this.#advance({ kind: "looked-up", frame: held.frame, resolved });
        this.#noteActivity();
        this.#readMessages(Buffer.concat(held.chunks));
      }
      if (held.isLast) this.onEnd();
      else if (!this.#isClosed) this.#resumeReading();
    });
  }

  onEnd(): void {
    if (this.#held !== undefined && this.#attempt.phase !== "over") {
      this.#held.isLast = true;
      return;
    }
    this.mayStillRun = false;
    this.#advanceAndSettle({ kind: "end-of-stream" });
    this.#finishStream();
  }

  onError(error: TransportError): void {
    this.errorCode = error.code;
    if (!this.hasHead) this.neverStarted = provesHandlerNeverRan(error);
    this.mayStillRun = this.isInStep && handlerMayOutliveStream(error);
    this.#advanceAndSettle({
      kind: "stream-failed",
      code: documentedCodeOf(error),
      message: error.message,
    });
    this.#finishStream();
  }

  onLeaving(): void {
    if (this.#attempt.phase !== "live") return;
    const { clock, deadlines } = this.#environment;
    const ageMs = clock.monotonicMs() - this.options.startedAtMs;
    this.#leaving ??= new LeavingWorker(this, deadlines, ageMs);
  }

  /**
   * True while the node has paused reading, or while a Lambda function runs. A timeout would not
   * stop the function, only lose its result.
   */
  get isMute(): boolean {
    return this.#isHeldUp || this.hidesSteps;
  }

  onTimeout(timeout: StreamTimeout): void {
    if (timeout === "farewell") this.#leaveForGood();
    else if (timeout === "inactivity") this.askToSuspend();
    // A step may be announced and never started. Its handler can suspend in the grace period.
    else if (timeout === "overdue") this.#advanceAndSettle({ kind: "close-request" });
    else {
      this.#hadGrace = true;
      if (timeout === "drain") this.close();
      else this.#advanceAndSettle({ kind: "abort-timeout" });
    }
  }

  #arm(): void {
    if (!this.#isClosed && this.#attempt.phase !== "over") this.#timer.arm(this.isReplaying);
  }

  #advanceAndSettle(event: AttemptInputEvent): void {
    if (this.#isClosed || this.#attempt.phase === "over") return;
    this.#advance(event);
    if (this.#isActivity(event)) this.#noteActivity();
    this.#settle();
  }

  #noteActivity(): void {
    this.#timer.noteActivity();
    const { phase, hasHead } = this.#attempt;
    const isIdle = phase === "live" && hasHead && !hasUnfinishedStep(this.#attempt);
    if (isIdle && !this.isReplaying) this.#environment.silent.join(this);
    else this.line?.remove(this);
  }

  /**
   * Messages in both directions reset the inactivity timer. Only the peer's reset the abort timer.
   */
  #isActivity({ kind }: AttemptInputEvent): boolean {
    if (kind === "head") return true;
    const isSent = kind === "notification" || kind === "run-durable" || kind === "command-durable";
    return isSent && this.#timer.watchesInactivity;
  }

  #advance(event: AttemptInputEvent): void {
    for (const action of advanceAttempt(this.#attempt, event)) this.#carryOut(action);
  }

  #carryOut(action: AttemptAction): void {
    switch (action.kind) {
      case "report":
        this.#events.push(action.event);
        return;
      case "write":
        this.#writer?.write(action.buffers);
        return;
      case "half-close":
        this.#endRequest();
        this.#timer.noteActivity();
        this.#arm();
        return;
      case "look-up":
        this.#held = {
          ...action,
          chunks: [this.#decoder.takeRest()],
          isLookupStarted: false,
          isLast: false,
        };
        this.#memory.freeLarge();
        this.#request?.pauseReading();
        return;
      case "finish":
        this.#outcome = action.outcome;
        return;
    }
  }

  /**
   * Reports the collected events to the partition as one log record. If the attempt is over, also
   * resets or drains the stream.
   */
  #settle(): void {
    const outcome = this.#outcome;
    if (this.#events.length === 0 && outcome === undefined) return;
    const events = this.#events;
    this.#events = [];
    this.#outcome = undefined;
    const wasBehind = this.#memory.isBehind;
    this.#memory.noteReport();
    if (!wasBehind && this.#memory.isBehind) this.#request?.pauseReading();
    if (outcome !== undefined) this.#leave(outcome);
    this.#owner.onProgress(this, events, outcome);
  }

  get #isHeldUp(): boolean {
    return this.#memory.isBehind || this.#memory.awaitsMemory || this.#held !== undefined;
  }

  #resumeReading(): void {
    if (this.#isHeldUp) return;
    this.#timer.noteActivity();
    this.#request?.resumeReading();
  }

  /** After the outcome, resets the stream or gives the peer a short time to end it. */
  #leave(outcome: AttemptOutcome): void {
    this.#request?.noteOutcome?.("cause" in outcome ? this.#describe(outcome.cause) : undefined);
    if (outcome.kind === "failed" && outcome.isReset) this.close();
    else this.#drain();
  }

  /** A worker's last failure outlives its invocation, and the key of that invocation's tenant. */
  #describe({ documentedCode = "Failure", failure }: AttemptFailure): string {
    const { hidesMessages } = this.#environment;
    return hidesMessages ? `${documentedCode} in ${this.#invocationId}` : failure.message;
  }

  #drain(): void {
    const wasHeldUp = this.#isHeldUp;
    this.#memory.freeAll();
    this.#writer?.stop();
    this.#endRequest();
    this.line?.remove(this);
    if (wasHeldUp) this.#request?.resumeReading();
    this.#timer.startGrace("drain");
  }

  /** Cleans up the closed stream. Its handler may still be in a step, which cannot be stopped. */
  #finishStream(): void {
    const { deadlines } = this.#environment;
    this.#isClosed = true;
    if (this.#leaving !== undefined) deadlines.cancel(this.#leaving);
    this.#writer?.stop();
    this.#memory.freeAll();
    this.line?.remove(this);
    if (this.mayStillRun && !this.#hadGrace) {
      this.#timer.startGrace("farewell");
      return;
    }
    deadlines.cancel(this.#timer);
    this.#leaveForGood();
  }

  #leaveForGood(): void {
    this.mayStillRun = false;
    const { onGone } = this;
    this.onGone = undefined;
    onGone?.();
  }

  #endRequest(): void {
    this.line?.remove(this);
    this.#writer?.end();
  }
}
