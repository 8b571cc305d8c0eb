import type { ComponentChildren } from "preact";

interface CardProps {
  readonly title: ComponentChildren;
  readonly children: ComponentChildren;
}

/** One of the sheets below the steps. */
export function Card({ title, children }: CardProps) {
  return (
    <section>
      <h2 class="caption">{title}</h2>
      <div class="sheet detail">{children}</div>
    </section>
  );
}
