import { linkTo } from "../frame/router.ts";
import { oneLine } from "../model/format.ts";

interface ScopeLinkProps {
  readonly scope: string;
  /** Set to -1 in the rows of a list, which is one tab stop. */
  readonly tabIndex?: number;
}

/** Shows ` in acme`, with a link to the page of that tenant. */
export function InScope({ scope, tabIndex }: ScopeLinkProps) {
  return (
    <span class="soft users">
      {" in "}
      <a href={linkTo(["tenants", scope])} title="Open the tenant" tabIndex={tabIndex}>
        {oneLine(scope)}
      </a>
    </span>
  );
}
