/** Limits the size of a request body, and the total size of the bodies that a node holds. */
import { ByteBudget } from "#async/byte-budget";
import { DEFAULT_REQUEST_BYTES_MAX } from "#base/tool-requests";
import { AdminError } from "./admin-error.ts";

export const LARGE_BODY_BYTES_MAX = 32 * 1024 * 1024;
/**
 * JSON values are limited too, because the cost of parsing and validation depends far more on their
 * number than on bytes.
 */
const VALUES_MAX = 10_000;
const LIST_VALUES_MAX = 250_000;

/** The request body limits (bytes and number of JSON values) from which a route chooses. */
export const BODY_SIZE_LIMITS = {
  small: { bytesMax: DEFAULT_REQUEST_BYTES_MAX, valuesMax: VALUES_MAX },
  /**
   * Body limits for a simple structure with long strings, such as SQL, or for bytes that the node
   * only forwards.
   */
  text: { bytesMax: LARGE_BODY_BYTES_MAX, valuesMax: VALUES_MAX },
  /** Body limits for requests with many ids, rules, headers or options. */
  lists: { bytesMax: LARGE_BODY_BYTES_MAX, valuesMax: LIST_VALUES_MAX },
  /**
   * Body limits for inputs, results, state and documents, which may hold any number of JSON values.
   */
  payloads: { bytesMax: LARGE_BODY_BYTES_MAX, valuesMax: Number.POSITIVE_INFINITY },
} as const;

export type BodySizeClass = keyof typeof BODY_SIZE_LIMITS;

/**
 * The total bytes of large bodies that requests in progress may hold. Reads and changes have
 * separate budgets, so that reads cannot starve changes.
 */
export const READ_BODY_BUDGET_BYTES = 128 * 1024 * 1024;
export const WRITE_BODY_BUDGET_BYTES = 512 * 1024 * 1024;

/**
 * Response headers that close the connection, which cannot be reused while the rest of the body may
 * be unread.
 */
const CLOSE = { connection: "close" };

/**
 * Creates the error for a request body that exceeds its limit.
 *
 * @param most the limit as text, such as `65536 bytes`
 */
export function bodyTooLargeError(most: string): AdminError {
  const text = `length limit exceeded: the body of this request may have at most ${most}`;
  return new AdminError("PAYLOAD_TOO_LARGE", text, { form: "text", headers: CLOSE });
}

export function nodeBusyError(): AdminError {
  const text = "This node is busy with other large requests. Try again";
  return new AdminError("TOO_MANY_REQUESTS", text, { headers: { ...CLOSE, "retry-after": "1" } });
}

/** One request's reservation in the budget for bodies. */
export interface BodyReservation {
  /**
   * Raises the reservation to `byteCount` bytes in total.
   *
   * @throws AdminError `TOO_MANY_REQUESTS` if the budget is exhausted
   */
  growTo(byteCount: number): void;
  release(): void;
}

/** Limits the total bytes of large bodies that are held for requests without a response. */
export class BodyBudget {
  readonly #budget: ByteBudget;

  constructor(bytesMax: number) {
    this.#budget = new ByteBudget(bytesMax);
  }

  get heldBytes(): number {
    return this.#budget.heldBytes;
  }

  hold(): BodyReservation {
    let held = 0;
    return {
      growTo: (byteCount) => {
        // Small bodies do not count against the budget, since they take no more memory than a
        // request's headers may.
        if (byteCount <= DEFAULT_REQUEST_BYTES_MAX) return;
        if (!this.#budget.take(byteCount - held)) throw nodeBusyError();
        held = byteCount;
      },
      release: () => {
        this.#budget.release(held);
        held = 0;
      },
    };
  }
}
