/** Focuses an input as soon as it is mounted. Pass this function as the input's `ref`. */
export function focusOnMount(field: HTMLElement | null): void {
  field?.focus();
}

/**
 * Moves the focus to the next or previous element that matches `selector`. If no match has the
 * focus, it goes to the first or the last.
 */
export function moveFocus(selector: string, by: 1 | -1 = 1): void {
  const found = [...document.querySelectorAll<HTMLElement>(selector)];
  const at = found.indexOf(document.activeElement as HTMLElement);
  const next = at < 0 && by < 0 ? found.length - 1 : at + by;
  found[Math.min(found.length - 1, Math.max(0, next))]?.focus();
}
