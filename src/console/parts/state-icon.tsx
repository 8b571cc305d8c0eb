const DISC = "M8 1a7 7 0 1 0 0 14A7 7 0 0 0 8 1Z";

/**
 * SVG paths for the icon of each state. States differ in shape as well as colour, for colour-blind
 * users.
 */
const SHAPES: Readonly<Record<string, readonly string[]>> = {
  succeeded: [DISC, "M11.9 5.9l-4.6 5.2L4.2 8.5l1-1.2 2 1.7 3.6-4.1Z"],
  failed: [
    "M1.5 1.5v13h13v-13Z",
    "M11.4 10.1l-1.3 1.3L8 9.3l-2.1 2.1-1.3-1.3L6.7 8 4.6 5.9l1.3-1.3L8 6.7",
    "l2.1-2.1 1.3 1.3L9.3 8Z",
  ],
  failing: ["M8 1 .6 14.5h14.8Z", "M7.2 6h1.6v4.4H7.2Z", "M7.2 11.4h1.6V13H7.2Z"],
  running: ["M8 1.2v1.9A4.9 4.9 0 1 1 3.1 8H1.2A6.8 6.8 0 1 0 8 1.2Z"],
  waiting: [
    DISC,
    "M8 2.6a5.4 5.4 0 1 1 0 10.8A5.4 5.4 0 0 1 8 2.6Z",
    "M7.3 4.3v4.3h3.6V7.2H8.8V4.3Z",
  ],
  queued: ["M1.5 3h13v1.8h-13Z", "M1.5 7.1h13v1.8h-13Z", "M1.5 11.2h13V13h-13Z"],
  paused: ["M3 2h3.6v12H3Z", "M9.4 2H13v12H9.4Z"],
  cancelled: [DISC, "M4 7.1h8v1.8H4Z"],
};

const SAME: Readonly<Record<string, string>> = { scheduled: "waiting", killed: "cancelled" };

interface StateIconProps {
  readonly state: string;
  /** The label for screen readers. Defaults to the state. */
  readonly label?: string;
}

/** The icon of a state, with a label for screen readers. */
export function StateIcon({ state, label = state }: StateIconProps) {
  const paths = SHAPES[state] ?? SHAPES[SAME[state] ?? "waiting"] ?? [];
  return (
    <svg class={`mark mark-${state}`} viewBox="0 0 16 16" role="img" aria-label={label}>
      <title>{label}</title>
      {/* The even-odd rule cuts the inner paths out of the outer shape. */}
      <path class="shape" fill-rule="evenodd" d={paths.join("")} />
    </svg>
  );
}
