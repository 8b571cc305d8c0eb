import { signal } from "@preact/signals";

const narrow = matchMedia("(max-width: 640px)");

/** Whether the page is as narrow as a telephone: rows get a second line. */
export const isNarrow = signal(narrow.matches);
narrow.addEventListener("change", ({ matches }) => {
  isNarrow.value = matches;
});
