/** Helpers for drawing on canvases in the colours of the current theme. */
import { useEffect, useRef } from "preact/hooks";
import { theme } from "../frame/theme.ts";

const COLOURS = ["ink", "paper", "waiting", "running", "failed"] as const;
// Register the theme's CSS custom properties as colours, so that the browser resolves them.
// Otherwise drawing code would read their unresolved text.
for (const name of COLOURS) {
  const colour = { syntax: "<color>", inherits: true, initialValue: "black" };
  CSS.registerProperty({ name: `--${name}`, ...colour });
}

export type Colours = Readonly<Record<(typeof COLOURS)[number], string>>;

/**
 * Returns a ref for a canvas, and redraws it whenever `shows`, its size or the colour scheme
 * changes.
 */
export function useCanvas(draw: (canvas: HTMLCanvasElement) => void, shows: readonly unknown[]) {
  const canvas = useRef<HTMLCanvasElement>(null);
  useEffect(() => {
    const element = canvas.current;
    if (element === null) return;
    const redraw = () => draw(element);
    const observer = new ResizeObserver(redraw);
    observer.observe(element);
    const dark = matchMedia("(prefers-color-scheme: dark)");
    dark.addEventListener("change", redraw);
    return () => {
      observer.disconnect();
      dark.removeEventListener("change", redraw);
    };
  }, [...shows, theme.value]);
  return canvas;
}

/** Clears a canvas, scales it so that coordinates are CSS pixels, and calls `draw`. */
export function paintCanvas(
  canvas: HTMLCanvasElement,
  draw: (context: CanvasRenderingContext2D, colours: Colours, style: CSSStyleDeclaration) => void,
): void {
  const context = canvas.getContext("2d");
  if (context === null) return;
  canvas.width = canvas.clientWidth * devicePixelRatio;
  canvas.height = canvas.clientHeight * devicePixelRatio;
  context.scale(devicePixelRatio, devicePixelRatio);
  const style = getComputedStyle(canvas);
  const colours = COLOURS.map((name) => [name, style.getPropertyValue(`--${name}`)]);
  draw(context, Object.fromEntries(colours), style);
}
