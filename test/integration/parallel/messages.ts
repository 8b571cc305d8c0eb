/** What a process with handlers and the ledger tell each other, as lines of JSON on its pipes. */

/**
 * An outcome is `value ID` or `failure ID` with the id that the operation has returned or thrown,
 * `timeout`, `cancelled`, or `unexpected` with an error. Blocks return `done`.
 */
export type Outcome = string;

export type Event =
  | { readonly type: "attempt"; readonly invocation: string }
  /** The handler makes an operation, or enters a block. */
  | { readonly type: "begin"; readonly id: number }
  | { readonly type: "end"; readonly id: number; readonly outcome: Outcome }
  /** asyncio has cancelled the task that awaited this part. */
  | { readonly type: "leave"; readonly id: number }
  /** An action has started, and waits for the `Answer` with this ticket. */
  | {
      readonly type: "action";
      readonly id: number;
      readonly ticket: number;
      readonly link?: string;
    }
  | { readonly type: "awakeable"; readonly id: number; readonly awakeable: string };

/** `key` is that of the object, and each attempt in a process has a number of its own. */
export type Report = Event & { readonly key: string; readonly attempt: number };

export interface Answer {
  readonly ticket: number;
  readonly result: "value" | "terminal error" | "ordinary error";
}
