import type { Scheduler } from "#base/clock";
import type { ErrorCode } from "#core/errors/index";
import type { AttemptFinder } from "#runtime/streams/attempt-finder";
import type { LiveDrafts } from "#runtime/streams/live-drafts";
import type { StreamService } from "#runtime/streams/stream-service";
import type { Authorizer } from "#security/auth/authorizer";
import type { SigningKeys } from "#security/signing/signing-keys";

/** The dependencies and limits with which the ingress serves streams. */
export interface IngressStreamOptions {
  readonly service: Pick<StreamService, "read" | "write" | "begin" | "partitionOf">;
  readonly attempts: Pick<AttemptFinder, "deliver">;
  readonly drafts: Pick<LiveDrafts, "noteAppend">;
  readonly signingKeys: Pick<SigningKeys, "sign" | "verify" | "generation" | "onRotation">;
  /**
   * Checks callers' tokens on ports that require them, and is notified of all authorization
   * refusals.
   */
  readonly authorizer: Authorizer;
  readonly scheduler: Scheduler;
  readonly appendBytesMax: number;
  readonly readersMax: number;
  readonly longPollMs: number;
  readonly metrics: StreamMetrics;
}

export interface StreamMetrics {
  onAppended(bytes: number): void;
  onRefused(code: ErrorCode): void;
  /**
   * Called with 1 when a stream reader opens, and with -1 when it ends. `onFeeds` does the same for
   * feeds.
   */
  onReaders(change: number): void;
  onFeeds(change: number): void;
}
