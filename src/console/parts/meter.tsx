interface MeterProps {
  /** From 0 to 1. */
  readonly part: number;
  /** Gives it its colour. */
  readonly state: string;
}

/** A bar beside a number, which says the same. */
export function Meter({ part, state }: MeterProps) {
  return (
    <span class="time-bar" data-state={state} aria-hidden="true">
      <i style={{ width: `${100 * (part || 0)}%` }} />
    </span>
  );
}
