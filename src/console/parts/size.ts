import { useLayoutEffect, useRef } from "preact/hooks";

/** For the `ref` of an element: its size is told at first, and whenever it changes. */
export function useSize(hear: (element: HTMLElement) => void) {
  const box = useRef<HTMLDivElement>(null);
  useLayoutEffect(() => {
    const element = box.current;
    if (element === null) return;
    const observer = new ResizeObserver(() => hear(element));
    observer.observe(element);
    return () => observer.disconnect();
  }, []);
  return box;
}
