import type { Future } from "#core/model/index";
import { FutureTree } from "./future-tree.ts";
import type { NotificationKey, NotificationOutcome } from "./partition-state.ts";

type Notifications = ReadonlyMap<NotificationKey, NotificationOutcome>;

/** Futures with more nodes and leaves than this are cached, and evaluated incrementally. */
const SMALL_MAX = 32;

/** The cached tree of a large future, and the notifications that it has taken into account. */
interface CachedTree {
  readonly tree: FutureTree;
  readonly notifications: Notifications;
  count: number;
}

const known = new WeakMap<Future, CachedTree>();

/**
 * Returns whether a suspended invocation should resume.
 *
 * @param notifications outcome of each notification in the journal
 * @param latest the newest notification, if the future was evaluated before it arrived
 */
export function isFutureResolved(
  future: Future,
  notifications: Notifications,
  latest?: NotificationKey,
): boolean {
  const present = known.get(future);
  if (latest === undefined || present?.notifications !== notifications) {
    return evaluate(future, notifications);
  }
  // The cached tree already has this notification: the log record was undone, and is being applied
  // again.
  if (notifications.size === present.count) return present.tree.isResolved;
  if (notifications.size !== present.count + 1) return evaluate(future, notifications);
  present.count++;
  present.tree.note(latest, notifications.get(latest) as NotificationOutcome);
  return present.tree.isResolved;
}

/** Returns whether one more successful notification would resume a suspended invocation. */
export function wouldResolveFuture(
  future: Future,
  notifications: Notifications,
  key: NotificationKey,
) {
  const tree = new FutureTree(future, notifications);
  tree.note(key, "success");
  return tree.isResolved;
}

function evaluate(future: Future, notifications: Notifications): boolean {
  const tree = new FutureTree(future, notifications);
  if (tree.size > SMALL_MAX) known.set(future, { tree, notifications, count: notifications.size });
  return tree.isResolved;
}
