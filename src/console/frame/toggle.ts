import type { Signal } from "@preact/signals";

/** Inverts a boolean signal, such as whether a section is open. */
export function toggle(isOpen: Signal<boolean>): void {
  isOpen.value = !isOpen.value;
}
