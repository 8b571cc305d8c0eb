import type { IfContents } from "#core/model/index";
import type { PartitionState } from "#core/state-machine/index";
import type { ContentOpener } from "./open-contents.ts";

/** The members of the state from which contents can be read. */
type WithContents = {
  [Name in keyof PartitionState]: IfContents<PartitionState[Name], Name, never>;
}[keyof PartitionState];

/** A new one does not compile until it is opened here, or is known to be read only as stored. */
type Openers = { readonly [Name in WithContents]: PartitionState[Name] | "stored" };

/** The tables of a partition for those who read contents: as they are, but with all opened. */
export function openedState(state: PartitionState, opener: ContentOpener): PartitionState {
  const opened: Openers = {
    // Readers ask these for ids, counts and types.
    inbox: "stored",
    inboxHead: "stored",
    journalIndex: "stored",
    // Only the state machine reads these.
    endedRequests: "stored",
    rememberedReply: "stored",
    invocation: (id) => {
      const status = state.invocation(id);
      return status && opener.status(status);
    },
    journal: (id) => {
      const { entries, notifications } = state.journal(id);
      return { notifications, entries: entries.map((entry) => opener.entry(entry)) };
    },
    stateValue: (instance, key) => {
      const value = state.stateValue(instance, key);
      return value && opener.value(value);
    },
    stateValues: (instance) => {
      const values = [...state.stateValues(instance)];
      return new Map(values.map(([key, value]) => [key, opener.value(value)]));
    },
    promise: (instance, key) => {
      const promise = state.promise(instance, key);
      return promise && opener.promise(promise);
    },
    promises: (instance) => {
      const promises = [...state.promises(instance)];
      return new Map(promises.map(([key, promise]) => [key, opener.promise(promise)]));
    },
    schedule: (id) => {
      const status = state.schedule(id);
      return status && opener.schedule(status);
    },
  };
  return new Proxy(state, {
    get(target, name) {
      const own = opened[name as WithContents] ?? "stored";
      if (own !== "stored") return own;
      const member: unknown = Reflect.get(target, name, target);
      return typeof member === "function" ? member.bind(target) : member;
    },
  });
}
