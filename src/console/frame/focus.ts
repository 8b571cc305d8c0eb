/** As a `ref` of a field that was opened to write: the next key belongs to it. */
export function takeFocus(field: HTMLElement | null): void {
  field?.focus();
}

/** Moves the focus among elements that a selector finds; from outside, to the first or the last. */
export function moveFocus(selector: string, by: 1 | -1 = 1): void {
  const found = [...document.querySelectorAll<HTMLElement>(selector)];
  const at = found.indexOf(document.activeElement as HTMLElement);
  const next = at < 0 && by < 0 ? found.length - 1 : at + by;
  found[Math.min(found.length - 1, Math.max(0, next))]?.focus();
}
