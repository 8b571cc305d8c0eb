import type { Signal } from "@preact/signals";

/** Opens what is closed, and closes what is open. */
export function flip(isOpen: Signal<boolean>): void {
  isOpen.value = !isOpen.value;
}
