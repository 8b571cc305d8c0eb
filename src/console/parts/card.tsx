import type { ComponentChildren } from "preact";

interface CardProps {
  readonly title: ComponentChildren;
  readonly children: ComponentChildren;
}

/** A panel with a caption above it. */
export function Card({ title, children }: CardProps) {
  return (
    <section>
      <h2 class="caption">{title}</h2>
      <div class="sheet detail">{children}</div>
    </section>
  );
}
