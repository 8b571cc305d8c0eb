/**
 * A fast branch can fail before its handler awaits it, as `b` does in `await a; await b`. Node.js
 * would end the process then, and again in each replay. So this file hides such rejections from it.
 */
import { AsyncLocalStorage } from "node:async_hooks";
import process from "node:process";

type Emit = (this: unknown, ...parameters: unknown[]) => boolean;

interface Watch {
  /** Returns true if the present code is the handler's own. */
  isOwn(): boolean;
  /** The handler has not yet looked at these errors. It is unset once the handler has ended. */
  unhandled: Map<unknown, unknown> | undefined;
  warn(error: unknown): void;
}

const watches = new AsyncLocalStorage<Watch>();
const hidden = new WeakMap<object, Watch>();
const wrappers = new WeakSet<Emit>();
let isInstalled = false;

/** Runs a handler, and calls `warn` for each rejection that it never handles. */
export async function catchingRejections<T>(
  handler: () => Promise<T>,
  listener: Pick<Watch, "isOwn" | "warn">,
): Promise<T> {
  if (!isInstalled) install();
  const watch: Watch = { ...listener, unhandled: new Map() };
  try {
    return await watches.run(watch, handler);
  } finally {
    for (const error of watch.unhandled?.values() ?? []) watch.warn(error);
    watch.unhandled = undefined;
  }
}

/** A listener would not do: it would change what the process does with all other rejections. */
function install(): void {
  isInstalled = true;
  let emit = wrap(process.emit as Emit);
  // Other packages, such as signal-exit, later put back the method that they saw when they loaded.
  const before = Object.getOwnPropertyDescriptor(process, "emit");
  Object.defineProperty(process, "emit", {
    configurable: true,
    get: () => emit,
    set(other: Emit) {
      // A second copy of the library has to learn of it too.
      before?.set?.call(process, other);
      emit = wrap(before?.get?.call(process) ?? other);
    },
  });
}

function wrap(emit: Emit): Emit {
  if (wrappers.has(emit)) return emit;
  const wrapper: Emit = function (...parameters) {
    return hides(parameters) || emit.apply(this, parameters);
  };
  wrappers.add(wrapper);
  return wrapper;
}

function hides([event, first, second]: readonly unknown[]): boolean {
  if (event === "rejectionHandled") {
    hidden.get(first as object)?.unhandled?.delete(first);
    return hidden.has(first as object);
  }
  const watch = event === "unhandledRejection" ? watches.getStore() : undefined;
  if (watch === undefined || !watch.isOwn() || !(second instanceof Promise)) return false;
  hidden.set(second, watch);
  if (watch.unhandled === undefined) watch.warn(first);
  else watch.unhandled.set(second, first);
  return true;
}
