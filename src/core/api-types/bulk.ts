/**
 * The requests and responses of `/stet/operations`, which changes many invocations in bulk. This
 * file has only types, so that the console and the CLI can share it.
 *
 * | request | answer |
 * |---|---|
 * | `POST /stet/operations` with `dry_run: true` | 200 `BulkOperationPreview` |
 * | `POST /stet/operations` | 202 `BulkOperationStatus`, with its address in `location` |
 * | `GET /stet/operations` | 200 `{ operations: Operation[] }`, the latest first |
 * | `GET /stet/operations/{id}` | 200 `BulkOperationStatus` |
 * | `DELETE /stet/operations/{id}` | 200 `BulkOperationStatus`: stopped, or as it was if it is over
 * |
 */
import type { ShortInvocation } from "./lists.ts";

/** The action applied to each invocation, named as in `PATCH /invocations/{id}/…`. */
export type BulkOperationVerb = "cancel" | "kill" | "pause" | "resume" | "restart-as-new" | "purge";

/**
 * The body of `POST /stet/operations`. One of `show`, `ids` and `failed_in` selects the
 * invocations.
 */
export interface BulkOperationBody {
  readonly verb: BulkOperationVerb;
  /** Filter words, as in `GET /stet/invocations?show=`. */
  readonly show?: string | undefined;
  /** At most 10,000 invocation ids. */
  readonly ids?: readonly string[] | undefined;
  /** The id of an earlier operation. Selects the invocations that it could not change. */
  readonly failed_in?: string | undefined;
  /** Returns a preview and changes nothing. */
  readonly dry_run?: boolean | undefined;
  /** The rate of the operation in invocations per second, from 1 to 5,000. The default is 200. */
  readonly per_second?: number | undefined;
  /**
   * The deployment to run on: `keep`, `latest` or an id. It applies to `resume` (default `keep`)
   * and `restart-as-new` (default `latest`).
   */
  readonly deployment?: string | undefined;
  /** If more invocations than this match, the server changes nothing and responds with 409. */
  readonly at_most?: number | undefined;
}

/** The response to a dry run. */
export interface BulkOperationPreview {
  readonly verb: BulkOperationVerb;
  readonly matching: number;
  /** The matching invocations that would be refused, grouped by reason, the most frequent first. */
  readonly refusals: readonly BulkOperationRefusals[];
  /** Up to ten invocations that would be changed, the oldest first. */
  readonly examples: readonly BulkOperationExample[];
}

/** Invocations that an operation leaves unchanged for the same reason. */
export interface BulkOperationRefusals {
  /** An error code from `docs/errors.md`, such as `INVOCATION_ALREADY_COMPLETED`. */
  readonly code: string;
  /** A message that applies to all invocations of the group. */
  readonly reason: string;
  readonly count: number;
  /** The ids of up to ten of these invocations. */
  readonly ids: readonly string[];
}

export type BulkOperationExample = ShortInvocation;

export interface BulkOperationStatus {
  readonly id: string;
  readonly verb: BulkOperationVerb;
  /** The filter words of the request, or null if it selected by ids. */
  readonly show: string | null;
  /**
   * `waiting`: an earlier operation on this node has not finished. `done`: all invocations were
   * tried. `stopped`: ended by `DELETE`. `failed`: could not continue, for the reason in `problem`.
   */
  readonly state: "waiting" | "running" | "done" | "stopped" | "failed";
  readonly problem: string | null;
  readonly per_second: number;
  /** The number of invocations that matched when the operation was requested. */
  readonly matching: number;
  /** The number of invocations tried so far: `changed` plus the counts in `refusals`. */
  readonly tried: number;
  readonly changed: number;
  readonly refusals: readonly BulkOperationRefusals[];
  /**
   * A filter that lists the refused invocations, or null if there are none or more than 100. To
   * select up to 10,000 of them in a new operation, pass this operation's id as `failed_in`.
   */
  readonly failed_show: string | null;
  readonly created_at: string;
  readonly started_at: string | null;
  readonly ended_at: string | null;
}

/** The response to `GET /stet/operations`: the bulk operations, the latest first. */
export interface BulkOperationList {
  readonly operations: readonly BulkOperationStatus[];
}
