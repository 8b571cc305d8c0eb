/** Runs in a page: finds what makes it hard to read or to use. Each flaw is a sentence. */

type Colour = readonly [red: number, green: number, blue: number, alpha: number];

/** WCAG 2.2, level AA. */
const CONTRAST_MIN = 4.5;
const CONTRAST_MIN_LARGE = 3;
const SLACK_PIXELS = 1.5;
const CONTROLS = "a[href], button, input, select, textarea, summary, [tabindex]";

const pixel = new OffscreenCanvas(1, 1).getContext("2d", { willReadFrequently: true });
const colours = new Map<string, Colour>();

/** Texts that are too pale for their background. */
export function findPaleTexts(): readonly string[] {
  const found = new Map<string, string>();
  for (const { element } of visibleTexts()) {
    // The standard exempts these.
    if (element.closest(":disabled, .silence + main") !== null) continue;
    const style = getComputedStyle(element);
    const ink = colourOf(element instanceof SVGElement ? style.fill : style.color);
    const ratio = contrastOf(seenAs(element, ink), seenAs(element, [0, 0, 0, 0]));
    const size = Number.parseFloat(style.fontSize);
    const isLarge = size >= 24 || (size >= 18.66 && Number(style.fontWeight) >= 700);
    if (ratio >= (isLarge ? CONTRAST_MIN_LARGE : CONTRAST_MIN)) continue;
    found.set(kindOf(element), `${nameOf(element)} has a contrast of ${ratio.toFixed(2)}`);
  }
  return [...found.values()];
}

/** Pages that scroll sideways, and texts that stick out of their frame. */
export function findOverflow(): readonly string[] {
  const found = new Map<string, string>();
  for (const box of document.querySelectorAll("html, main, dialog:modal")) {
    const excess = box.scrollWidth - box.clientWidth;
    if (excess > 0) found.set(box.localName, `${box.localName} is ${excess} px too wide`);
  }
  for (const { element, box } of visibleTexts()) {
    const frame = frameOf(element);
    if (frame === undefined) continue;
    const { left, right } = frame.getBoundingClientRect();
    if (Math.max(left - box.left, box.right - right) <= SLACK_PIXELS) continue;
    found.set(kindOf(element), `${nameOf(element)} sticks out of ${kindOf(frame)}`);
  }
  return [...found.values()];
}

/** Controls that look the same with the focus as without it; tries one of each kind. */
export function findInvisibleFocus(): readonly string[] {
  const found: string[] = [];
  const tried = new Set<string>();
  for (const control of topLayer().querySelectorAll<HTMLElement>(CONTROLS)) {
    const kind = `${kindOf(control.parentElement ?? control)} ${kindOf(control)}`;
    if (control.tabIndex < 0 || !control.checkVisibility() || tried.has(kind)) continue;
    // These have a caret.
    if (control.matches(":disabled, :read-write")) continue;
    tried.add(kind);
    control.blur();
    const before = looksAround(control);
    control.focus({ preventScroll: true, focusVisible: true } as FocusOptions);
    if (document.activeElement !== control) continue;
    const { width, height } = control.getBoundingClientRect();
    const isSeen = width > 1 && height > 1 && looksAround(control) !== before;
    if (!isSeen) found.push(`${nameOf(control)} does not show the focus`);
  }
  return found;
}

function topLayer(): Element {
  return document.querySelector("dialog:modal") ?? document.body;
}

function* visibleTexts(): Generator<{ readonly element: Element; readonly box: DOMRect }> {
  const walker = document.createTreeWalker(topLayer(), NodeFilter.SHOW_TEXT);
  const range = document.createRange();
  for (let node = walker.nextNode(); node !== null; node = walker.nextNode()) {
    const element = node.parentElement;
    if (element === null || node.textContent?.trim() === "") continue;
    const isShown = element.checkVisibility({ visibilityProperty: true, opacityProperty: true });
    if (!isShown || element.closest(".hidden") !== null) continue;
    range.selectNodeContents(node);
    const box = range.getBoundingClientRect();
    if (box.width > 0) yield { element, box };
  }
}

/** The nearest box with borders at its sides, unless the text is cut or floats before that. */
function frameOf(element: Element | null): Element | undefined {
  if (element === null) return undefined;
  const { overflowX, position, borderLeftWidth, borderRightWidth } = getComputedStyle(element);
  if (overflowX !== "visible") return undefined;
  if (borderLeftWidth !== "0px" && borderRightWidth !== "0px") return element;
  return /absolute|fixed/.test(position) ? undefined : frameOf(element.parentElement);
}

/** What a colour in an element looks like over all backgrounds, with their opacity. */
function seenAs(element: Element | null, colour: Colour): Colour {
  if (element === null)
    return over(colour, colourOf(getComputedStyle(document.body).backgroundColor));
  const { backgroundColor, opacity } = getComputedStyle(element);
  const [red, green, blue, alpha] = over(colour, colourOf(backgroundColor));
  return seenAs(element.parentElement, [red, green, blue, alpha * Number(opacity)]);
}

function over(top: Colour, below: Colour): Colour {
  const share = below[3] * (1 - top[3]);
  const alpha = top[3] + share;
  const mix = (at: 0 | 1 | 2) => (alpha === 0 ? 0 : (top[at] * top[3] + below[at] * share) / alpha);
  return [mix(0), mix(1), mix(2), alpha];
}

/** Styles have colours in many notations, all of which a canvas reads. */
function colourOf(text: string): Colour {
  const known = colours.get(text);
  if (known !== undefined || pixel === null) return known ?? [0, 0, 0, 0];
  pixel.clearRect(0, 0, 1, 1);
  pixel.fillStyle = text;
  pixel.fillRect(0, 0, 1, 1);
  const [red = 0, green = 0, blue = 0, alpha = 0] = pixel.getImageData(0, 0, 1, 1).data;
  const colour = [red / 255, green / 255, blue / 255, alpha / 255] as const;
  colours.set(text, colour);
  return colour;
}

function contrastOf(one: Colour, other: Colour): number {
  const linear = (part: number) =>
    part <= 0.04045 ? part / 12.92 : ((part + 0.055) / 1.055) ** 2.4;
  const light = ([red, green, blue]: Colour) =>
    0.2126 * linear(red) + 0.7152 * linear(green) + 0.0722 * linear(blue) + 0.05;
  return Math.max(light(one) / light(other), light(other) / light(one));
}

/** All that may show the focus of a control: on itself, its parent, or what is selected in it. */
function looksAround(control: Element): string {
  const parts = [control, control.parentElement, control.querySelector("[aria-selected=true]")];
  const looks = parts.map((part) => {
    if (part === null) return "";
    const style = getComputedStyle(part);
    const { outlineStyle, outlineWidth, outlineColor } = style;
    const hasOutline = outlineStyle !== "none" && outlineWidth !== "0px";
    const outline = hasOutline && colourOf(outlineColor)[3] > 0 ? outlineColor : "";
    return [outline, style.boxShadow, style.backgroundColor, style.borderTopColor].join();
  });
  return looks.join();
}

function kindOf(element: Element): string {
  return [element.localName, ...element.classList].join(".");
}

function nameOf(element: Element): string {
  const text = element.textContent?.trim() || element.getAttribute("aria-label") || "";
  return `"${text.slice(0, 40)}" (${kindOf(element)})`;
}
