import type { Scheduler } from "#base/clock";
import type { ErrorCode } from "#core/errors/index";
import type { StreamService } from "#runtime/streams/stream-service";
import type { Authorizer } from "#security/auth/authorizer";
import type { SigningKeys } from "#security/signing/signing-keys";

/** What the ingress needs to serve streams. */
export interface StreamOptions {
  readonly service: Pick<StreamService, "read" | "write" | "partitionOf">;
  readonly signingKeys: Pick<SigningKeys, "sign" | "verify" | "generation" | "onRotation">;
  /** Checks the tokens of callers where a port asks for one, and hears of all refusals. */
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
  /** Both are told 1 or -1. */
  onReaders(change: number): void;
  onFeeds(change: number): void;
}
