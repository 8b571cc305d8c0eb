import type { ComponentChildren } from "preact";
import type { Sentence } from "../model/sentence.ts";
import { Spoken } from "./sentence.tsx";

interface PageHeadProps extends Sentence {
  /** The grey line below the sentence. */
  readonly lead?: ComponentChildren;
  /** Buttons at the right. */
  readonly children?: ComponentChildren;
}

/** The sentence of a page as its title. */
export function PageHead({ strong, rest, tone, lead, children }: PageHeadProps) {
  return (
    <header class="page-head">
      <div>
        <h1 class="users">
          <span class={`tone-${tone}`}>{strong}</span>
          {rest}
        </h1>
        {lead !== undefined && <p class="lead users">{lead}</p>}
        <Spoken text={strong} />
      </div>
      {children !== undefined && <div class="buttons">{children}</div>}
    </header>
  );
}

interface TeachProps {
  readonly children: ComponentChildren;
  /** The command that makes the first one. */
  readonly command: string;
}

/** In place of an empty list: what would be in it, and how it gets there. */
export function Teach({ children, command }: TeachProps) {
  return (
    <div class="sheet teach">
      <p>{children}</p>
      <pre class="excerpt">{command}</pre>
    </div>
  );
}
