/**
 * Saved views and known causes, which all operators share. They are stored in the same form as the
 * admin API returns them.
 */

/** Who saved a view or a known cause, and when. */
export interface Authorship {
  /**
   * The name of the API token or person that saved the entry. Null if the cluster has neither
   * tokens nor user logins.
   */
  readonly by: string | null;
  readonly at: string;
}

/** `GET /stet/views`: a page of the console, saved under a name. */
export interface SavedView extends Authorship {
  readonly name: string;
  /** Path and query below `/ui/`, such as `invocations?show=failing`. */
  readonly link: string;
  readonly description: string;
}

/**
 * `GET /stet/known-causes`: a cause of invocation failures that an operator has marked as known.
 */
export interface KnownFailureCause extends Authorship {
  readonly fingerprint: string;
  readonly note: string;
  /** When the mark expires. */
  readonly until: string;
}

export interface SavedViewList {
  readonly views: readonly SavedView[];
}

export interface KnownFailureCauseList {
  readonly known_causes: readonly KnownFailureCause[];
}
