import { useLayoutEffect, useRef } from "preact/hooks";

/**
 * Returns a ref for an element, and calls the callback initially and whenever the element's size
 * changes.
 */
export function useSize(onResize: (element: HTMLElement) => void) {
  const box = useRef<HTMLDivElement>(null);
  useLayoutEffect(() => {
    const element = box.current;
    if (element === null) return;
    const observer = new ResizeObserver(() => onResize(element));
    observer.observe(element);
    return () => observer.disconnect();
  }, []);
  return box;
}
