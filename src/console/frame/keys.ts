/** Keyboard shortcuts of the current page. Pressing `?` lists them. */
import { signal } from "@preact/signals";
import { useLayoutEffect } from "preact/hooks";

/** A keyboard shortcut, with a short description of its action. */
export interface Shortcut {
  readonly key: string;
  /** An alternative key for the same action. */
  readonly or?: string;
  readonly does: string;
  readonly run: () => void;
}

const layers = signal<readonly (readonly Shortcut[])[]>([]);

/** Returns all active shortcuts, those of the most recently rendered component first. */
export function currentShortcuts(): readonly Shortcut[] {
  return [...layers.value].reverse().flat();
}

/** Registers shortcuts for as long as the component is mounted. */
export function useShortcuts(keys: readonly Shortcut[]): void {
  // A layout effect runs synchronously, so the shortcuts are registered before the next key press.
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
    // The shortcuts of the page are disabled while a modal dialog is open.
    if (document.querySelector("dialog:modal") !== null) return;
    if (isWriting(event.target)) {
      // In a text field, Escape only removes the focus. Its usual action, leaving the page, would
      // lose what the user typed.
      if (event.key === "Escape") (event.target as HTMLElement).blur();
      return;
    }
    // Enter and Space already activate a focused button or link.
    const isControl = event.target instanceof Element && event.target.matches("a, button, summary");
    if (isControl && (event.key === "Enter" || event.key === " ")) return;
    const found = currentShortcuts().find(({ key, or }) => key === event.key || or === event.key);
    if (found === undefined) return;
    event.preventDefault();
    found.run();
  });
}

function isWriting(target: EventTarget | null): boolean {
  return target instanceof Element && target.matches("input, textarea, select");
}
