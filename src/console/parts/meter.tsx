interface MeterProps {
  /** The filled fraction, from 0 to 1. */
  readonly part: number;
  /** The state that determines the bar's colour. */
  readonly state: string;
}

/** A bar that illustrates the number beside it. Screen readers skip it. */
export function Meter({ part, state }: MeterProps) {
  return (
    <span class="time-bar" data-state={state} aria-hidden="true">
      <i style={{ width: `${100 * (part || 0)}%` }} />
    </span>
  );
}
