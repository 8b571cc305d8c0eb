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
 * Requires an entry for each table of the partition state that says how to decrypt it, so that a
 * new table does not compile without one. User contents must be read through a table: a method of
 * `PartitionState` that returns them is a compile error.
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
      // The journal's index needs no decryption: readers use only its ids and entry types.
      index: "stored",
      // The query's filter and size bound apply to the encrypted entries.
      select: (id, query) => journals.select(id, query).map((entry) => decryptor.entry(entry)),
      view: (id) => {
        const { entries, notifications } = journals.view(id);
        return { notifications, entries: entries.map((entry) => decryptor.entry(entry)) };
      },
    },
    objects: {
      // An inbox needs no decryption: readers use only its ids and counts.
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
    // Call groups stay encrypted, since only the state machine reads their contents.
    groups: { get: "stored" },
    // Streams stay encrypted here, since their readers decrypt them on their own node.
    streams: { head: "stored", chunks: "stored" },
    endedRequests: { find: "stored" },
    replies: { find: "stored" },
    sinkPages: "no contents",
    sleepPages: "no contents",
    timers: "no contents",
    outbox: "no contents",
    deliveries: "no contents",
    producers: "no contents",
    flow: "no contents",
    // The failures in claims are refusals, which Stet has written itself.
    limits: { claims: "stored" },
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
