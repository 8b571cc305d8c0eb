import type { IfHasUserContents } from "#core/model/index";
import type { PartitionState } from "#core/state-machine/index";
import type { ContentDecryptor } from "./decrypt-contents.ts";

/** The names of a table's members that return user contents. */
type WithContents<Table> = {
  [Name in keyof Table]: IfHasUserContents<Table[Name], Name, never>;
}[keyof Table];

/**
 * For each member that returns contents, either a decrypting replacement or the marker `"stored"`,
 * which leaves the contents encrypted.
 */
type TableDecryptors<Table> = [WithContents<Table>] extends [never]
  ? "no contents"
  : { readonly [Name in WithContents<Table>]: Table[Name] | "stored" };

type Method = (...parameters: never[]) => unknown;

/**
 * Maps each table of the partition state to its decryptors, so that a new table does not compile
 * until it has an entry. A method of `PartitionState` itself that returns user contents never
 * compiles, and must move to a table.
 */
type Decryptors = {
  readonly [Name in keyof PartitionState as PartitionState[Name] extends Method
    ? IfHasUserContents<PartitionState[Name], Name, never>
    : Name]: PartitionState[Name] extends Method ? never : TableDecryptors<PartitionState[Name]>;
};

function decryptorsOf(state: PartitionState, decryptor: ContentDecryptor): Decryptors {
  const { invocations, journals, objects, schedules } = state;
  return {
    invocations: {
      get: (id) => {
        const status = invocations.get(id);
        return status && decryptor.status(status);
      },
    },
    journals: {
      // Readers use the index only for the ids and types of entries.
      index: "stored",
      // The query's filter and size bound apply to the encrypted entries.
      select: (id, query) => journals.select(id, query).map((entry) => decryptor.entry(entry)),
      view: (id) => {
        const { entries, notifications } = journals.view(id);
        return { notifications, entries: entries.map((entry) => decryptor.entry(entry)) };
      },
    },
    objects: {
      // Readers use an inbox only for ids and counts.
      inbox: "stored",
      inboxHead: "stored",
      stateValue: (instance, key) => {
        const value = objects.stateValue(instance, key);
        return value && decryptor.value(value);
      },
      stateValues: (instance) => {
        const values = [...objects.stateValues(instance)];
        return new Map(values.map(([key, value]) => [key, decryptor.value(value)]));
      },
      promise: (instance, key) => {
        const promise = objects.promise(instance, key);
        return promise && decryptor.promise(promise);
      },
      promises: (instance) => {
        const promises = [...objects.promises(instance)];
        return new Map(promises.map(([key, promise]) => [key, decryptor.promise(promise)]));
      },
    },
    schedules: {
      get: (id) => {
        const status = schedules.get(id);
        return status && decryptor.schedule(status);
      },
    },
    // Only the state machine reads the contents of groups.
    groups: { get: "stored" },
    // Readers of streams decrypt on their own node.
    streams: { head: "stored", chunks: "stored" },
    endedRequests: { find: "stored" },
    replies: { find: "stored" },
    sinkPages: "no contents",
    timers: "no contents",
    outbox: "no contents",
    deliveries: "no contents",
    producers: "no contents",
    flow: "no contents",
    limits: "no contents",
    catalogue: "no contents",
    audit: "no contents",
    changes: "no contents",
  };
}

/** Returns a view of a partition's tables that decrypts the contents on each read. */
export function decryptedState(state: PartitionState, decryptor: ContentDecryptor): PartitionState {
  const views = new Map<PropertyKey, unknown>();
  for (const [name, members] of Object.entries(decryptorsOf(state, decryptor))) {
    if (members === "no contents") continue;
    const decrypting = Object.entries(members).filter(([, member]) => member !== "stored");
    views.set(name, withMembers(state[name as keyof Decryptors], new Map(decrypting)));
  }
  return withMembers(state, views);
}

/** A view of an object in which some members are replaced. */
function withMembers<T extends object>(object: T, replaced: ReadonlyMap<PropertyKey, unknown>): T {
  return new Proxy(object, {
    get(target, name) {
      const own = replaced.get(name);
      if (own !== undefined) return own;
      const member: unknown = Reflect.get(target, name, target);
      return typeof member === "function" ? member.bind(target) : member;
    },
  });
}
