import { signal } from "@preact/signals";
import { useLayoutEffect, useRef } from "preact/hooks";
import { currentKeys } from "./keys.ts";

export const keysAreShown = signal(false);

export function KeyList() {
  const dialog = useRef<HTMLDialogElement>(null);
  const isShown = keysAreShown.value;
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
        keysAreShown.value = false;
      }}
      onClick={() => {
        keysAreShown.value = false;
      }}
    >
      <h2>Keys on this page</h2>
      <ul>
        {currentKeys().map(({ key, or, does }) => (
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
