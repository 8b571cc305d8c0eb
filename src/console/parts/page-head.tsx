import type { ComponentChildren } from "preact";
import type { Sentence } from "../model/sentence.ts";
import { ScreenReaderStatus } from "./sentence.tsx";

interface PageHeadProps extends Sentence {
  /** The grey line below the page's title. */
  readonly lead?: ComponentChildren;
  /** Buttons at the right. */
  readonly children?: ComponentChildren;
}

/** The page header, whose title is the page's summary sentence. */
export function PageHead({ strong, rest, tone, lead, children }: PageHeadProps) {
  return (
    <header class="page-head">
      <div>
        <h1 class="users">
          <span class={`tone-${tone}`}>{strong}</span>
          {rest}
        </h1>
        {lead !== undefined && <p class="lead users">{lead}</p>}
        <ScreenReaderStatus text={strong} />
      </div>
      {children !== undefined && <div class="buttons">{children}</div>}
    </header>
  );
}

interface EmptyStateProps {
  readonly children: ComponentChildren;
  /** A command that creates the first item. */
  readonly command: string;
}

/** Replaces an empty list: explains what the list is for, and how to add the first item. */
export function EmptyState({ children, command }: EmptyStateProps) {
  return (
    <div class="sheet teach">
      <p>{children}</p>
      <pre class="excerpt">{command}</pre>
    </div>
  );
}
