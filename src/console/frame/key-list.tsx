import { signal } from "@preact/signals";
import { useLayoutEffect, useRef } from "preact/hooks";
import { currentShortcuts } from "./keys.ts";

export const shortcutsAreShown = signal(false);

export function ShortcutList() {
  const dialog = useRef<HTMLDialogElement>(null);
  const isShown = shortcutsAreShown.value;
  useLayoutEffect(() => {
    if (isShown) dialog.current?.showModal();
    else dialog.current?.close();
  }, [isShown]);
  return (
    <dialog
      ref={dialog}
      class="keys"
      aria-label="Keys"
      onClose={() => {
        shortcutsAreShown.value = false;
      }}
      onClick={() => {
        shortcutsAreShown.value = false;
      }}
    >
      <h2>Keys on this page</h2>
      <ul>
        {currentShortcuts().map(({ key, or, does }) => (
          <li key={key}>
            <kbd>{nameOf(key)}</kbd>
            {or !== undefined && <kbd>{nameOf(or)}</kbd>}
            <span>{does}</span>
          </li>
        ))}
      </ul>
    </dialog>
  );
}

const NAMES: Readonly<Record<string, string>> = {
  ArrowDown: "↓",
  ArrowUp: "↑",
  ArrowRight: "→",
  ArrowLeft: "←",
  Escape: "Esc",
};

function nameOf(key: string): string {
  return NAMES[key] ?? key;
}
