import { signal } from "@preact/signals";

const narrow = matchMedia("(max-width: 640px)");

/** Whether the viewport is as narrow as a phone's. List rows then take two lines. */
export const isNarrow = signal(narrow.matches);
narrow.addEventListener("change", ({ matches }) => {
  isNarrow.value = matches;
});
