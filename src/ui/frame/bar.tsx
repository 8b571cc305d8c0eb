import { useSignal } from "@preact/signals";
import type { ComponentType } from "preact";
import { signedInName, signOut } from "../api/access.ts";
import { needsToken } from "../api/client.ts";
import { Refused } from "../parts/refused.tsx";
import { finderIsOpen } from "./finder.tsx";
import { place, to } from "./place.ts";

/** A page of the bar. What follows its name in the path is its own business. */
export interface Page {
  /** First part of its path; empty for the start page. */
  readonly name: string;
  readonly title: string;
  readonly view: ComponentType;
}

/** One bar on top: the width belongs to data. */
export function Bar({ pages }: { readonly pages: readonly Page[] }) {
  const current = place.value.path[0] ?? "";
  const problem = useSignal<unknown>(undefined);
  const name = needsToken.value ? undefined : signedInName();
  return (
    <header class="bar">
      <a class="wordmark" href={to([])} aria-label="stet: start page">
        stet
      </a>
      <nav aria-label="Pages">
        {pages.map(({ name, title }) => (
          <a
            key={name}
            href={to(name === "" ? [] : [name])}
            aria-current={name === current ? "page" : undefined}
            ref={(link) => {
              if (name === current) link?.scrollIntoView({ block: "nearest", inline: "nearest" });
            }}
          >
            {title}
          </a>
        ))}
      </nav>
      <button
        type="button"
        class="find"
        title="Find a run, a service, a page, an action: /"
        aria-label="Find"
        // The focus stays where it was, and returns there: Enter would press the button again.
        onMouseDown={(event) => event.preventDefault()}
        onClick={() => {
          finderIsOpen.value = true;
        }}
      >
        <span>Order number, key, id, error, page …</span>
        <kbd>/</kbd>
      </button>
      <Refused why={problem.value} />
      {name !== undefined && (
        <button
          type="button"
          class="plain"
          title={`You are ${name}`}
          onClick={() => {
            signOut().catch((error: unknown) => {
              problem.value = error;
            });
          }}
        >
          Sign out
        </button>
      )}
    </header>
  );
}
