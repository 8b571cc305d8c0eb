/** Loads the script of the rarely used pages when the user first opens one of them. */
import { signal } from "@preact/signals";
import type { ComponentType } from "preact";
import { useEffect } from "preact/hooks";
import type * as RarePages from "../pages/rare-pages.ts";
import { LoadStatus } from "../parts/sentence.tsx";

const pages = signal<typeof RarePages | undefined>(undefined);
const problem = signal<string | undefined>(undefined);

async function load(): Promise<void> {
  try {
    pages.value = await import("../pages/rare-pages.ts");
  } catch {
    problem.value = "This page could not be loaded, perhaps after an upgrade. Reload the console.";
  }
}

/** @param isPage false for a part of a page */
export function lazyLoadedPage<Name extends keyof typeof RarePages>(name: Name, isPage = true) {
  return function RarePage(props: object) {
    useEffect(() => void load(), []);
    const Page = pages.value?.[name] as ComponentType | undefined;
    if (Page) return <Page {...props} />;
    return <LoadStatus problem={problem.value} waitsFor="the page" isPage={isPage} />;
  } as (typeof RarePages)[Name];
}
