/**
 * The members of `StepColumns` with which a client can tell which steps belong together: a permit
 * and its release, a streamed step and its commit, the links of one approval. This file has only
 * types, so that the console can import it.
 */

/** Amounts by their unit, such as `{"tokens": 500}`. */
export type AmountsView = Readonly<Record<string, number>>;

/** A call of `stet.limits/acquire`. */
export interface AcquireView {
  readonly is: "acquire";
  /** The limit path, as the handler wrote it. */
  readonly limit: string;
  readonly cost: AmountsView;
  /** The permit's name, or null unless it was granted. */
  readonly permit: string | null;
}

/** A call of `stet.links/resolve` or `stet.links/reject`. The link itself is left out. */
export interface LinkView {
  readonly is: "link";
  readonly action: "resolve" | "reject";
  readonly awakeable: string | null;
  readonly promise: {
    readonly workflow: string;
    readonly key: string;
    readonly scope: string | null;
    readonly name: string;
  } | null;
  readonly title: string | null;
  readonly button: string | null;
  /** The JSON that the link resolves with, or the reason with which it rejects. */
  readonly answer: string | null;
  readonly from_body: boolean;
  /** Null unless the link was made. */
  readonly expires_at: string | null;
}

/** The parsed input and result of a step that uses a built-in service. */
export type BuiltInStepView =
  | AcquireView
  | { readonly is: "release"; readonly permit: string; readonly used: AmountsView }
  | LinkView
  /**
   * A `run` step whose result names the draft of a stream. `result` is the start of the value that
   * the libraries record beside the draft, or null if the step's result has another form.
   */
  | { readonly is: "draft"; readonly draft: string; readonly result: string | null }
  | { readonly is: "commit"; readonly draft: string; readonly messages: number | null };

export interface BuiltInStepColumns {
  /**
   * The number of journal entries from a step to its result, or null while it has none. Unlike
   * times, it orders all events exactly. Earlier versions omit this field and the next.
   */
  readonly result_offset?: readonly (number | null)[];
  readonly built_in?: readonly ({ readonly row: number } & BuiltInStepView)[];
}
