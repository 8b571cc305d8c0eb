import type { Clock } from "#base/clock";
import type { KnownFailureCause, SavedView } from "#core/api-types/saved-views";
import { ServerError } from "#core/errors/index";
import { SharedList, type SharedListOptions } from "./shared-list.ts";

export const SAVED_VIEWS_MAX = 500;
export const KNOWN_CAUSES_MAX = 500;

/** Stores the saved views and the known failure causes that all operators of a cluster share. */
export class OperatorBoard {
  readonly #clock: Clock;
  readonly #views: SharedList<SavedView>;
  readonly #known: SharedList<KnownFailureCause>;

  constructor(options: SharedListOptions & { readonly clock: Clock }) {
    this.#clock = options.clock;
    this.#views = new SharedList("schema/views", options);
    this.#known = new SharedList("schema/known-causes", options);
  }

  /** Returns the saved views, sorted by name. */
  views(): Promise<readonly SavedView[]> {
    return this.#views.read();
  }

  /**
   * Creates or replaces a saved console view.
   *
   * @throws ServerError `VIEW_EXISTS` if a view of this name has a different link, and `replaces`
   *   is false
   */
  saveView(view: SavedView, { replaces }: { readonly replaces: boolean }): Promise<void> {
    return this.#views.change((views) => {
      const old = views.find(({ name }) => name === view.name);
      if (old !== undefined && old.link !== view.link && !replaces) {
        throw new ServerError("VIEW_EXISTS", `There is already a view named '${view.name}'`);
      }
      const others = views.filter((each) => each !== old);
      requireCapacity(others, SAVED_VIEWS_MAX, "saved views");
      return [...others, view].sort((left, right) => left.name.localeCompare(right.name, "en"));
    });
  }

  /** @throws ServerError `VIEW_NOT_FOUND` */
  deleteView(name: string): Promise<void> {
    return this.#views.change((views) => {
      const others = views.filter((each) => each.name !== name);
      if (others.length < views.length) return others;
      throw new ServerError("VIEW_NOT_FOUND", `There is no view named '${name}'`);
    });
  }

  /**
   * Returns the failure causes that operators have marked as known, unless the mark has expired.
   */
  async knownCauses(): Promise<readonly KnownFailureCause[]> {
    return this.#unexpired(await this.#known.read());
  }

  /**
   * Marks a failure cause as known to operators, replacing any earlier mark. Also drops all expired
   * marks.
   */
  markKnown(cause: KnownFailureCause): Promise<void> {
    return this.#known.change((causes) => {
      const others = this.#unexpired(causes).filter((it) => it.fingerprint !== cause.fingerprint);
      requireCapacity(others, KNOWN_CAUSES_MAX, "known causes");
      return [...others, cause];
    });
  }

  /**
   * Removes the "known" mark from a failure cause. A missing mark is not an error, because it may
   * just have expired.
   */
  unmarkKnown(fingerprint: string): Promise<void> {
    return this.#known.change((causes) => {
      const others = causes.filter((each) => each.fingerprint !== fingerprint);
      return others.length < causes.length ? others : causes;
    });
  }

  close(): void {
    this.#views.close();
    this.#known.close();
  }

  #unexpired(causes: readonly KnownFailureCause[]): readonly KnownFailureCause[] {
    const nowMs = this.#clock.nowMs();
    return causes.filter(({ until }) => Date.parse(until) > nowMs);
  }
}

function requireCapacity(entries: readonly unknown[], countMax: number, what: string): void {
  if (entries.length < countMax) return;
  throw new ServerError("BOARD_FULL", `There are ${countMax} ${what} already; delete some`);
}
