/** Keys that do something on the current page; `?` lists them. */
import { signal } from "@preact/signals";
import { useLayoutEffect } from "preact/hooks";

/** A key, and what it does in a few words. */
export interface Key {
  readonly key: string;
  /** Another one that does the same. */
  readonly or?: string;
  readonly does: string;
  readonly run: () => void;
}

const layers = signal<readonly (readonly Key[])[]>([]);

/** All keys that work now, those of the page first. */
export function currentKeys(): readonly Key[] {
  return [...layers.value].reverse().flat();
}

/** Gives a component keys for as long as it is shown. */
export function useKeys(keys: readonly Key[]): void {
  // Before the next key, however fast it comes.
  useLayoutEffect(() => {
    layers.value = [...layers.peek(), keys];
    return () => {
      layers.value = layers.peek().filter((layer) => layer !== keys);
    };
  });
}

export function listenForKeys(): void {
  document.addEventListener("keydown", (event) => {
    if (event.defaultPrevented || event.metaKey || event.ctrlKey || event.altKey) return;
    // A dialog has its own keys; the page behind it has none meanwhile.
    if (document.querySelector("dialog:modal") !== null) return;
    if (isWriting(event.target)) {
      // Leaving the field keeps what was written; leaving the page would not.
      if (event.key === "Escape") (event.target as HTMLElement).blur();
      return;
    }
    // Buttons and links have their own use for these.
    const isControl = event.target instanceof Element && event.target.matches("a, button, summary");
    if (isControl && (event.key === "Enter" || event.key === " ")) return;
    const found = currentKeys().find(({ key, or }) => key === event.key || or === event.key);
    if (found === undefined) return;
    event.preventDefault();
    found.run();
  });
}

function isWriting(target: EventTarget | null): boolean {
  return target instanceof Element && target.matches("input, textarea, select");
}
