interface SparklineProps {
  readonly counts: readonly number[];
  readonly label: string;
  /** The top of the chart's scale. A higher count raises it. */
  readonly of?: number;
}

const HEIGHT = 18;
const STEP = 3;

/** A word-sized bar chart of counts over time. */
export function Sparkline({ counts, label, of = 0 }: SparklineProps) {
  const most = Math.max(1, ...counts);
  const width = counts.length * STEP;
  const path = counts
    .map((count, index) => {
      if (count === 0) return "";
      const height = Math.max(1.5, (HEIGHT * count) / Math.max(most, of));
      return `M${index * STEP} ${HEIGHT}v${-height}h${STEP - 1}v${height}z`;
    })
    .join("");
  return (
    <svg
      class="sparkline"
      width={width}
      height={HEIGHT}
      viewBox={`0 0 ${width} ${HEIGHT}`}
      role="img"
      aria-label={`${label}: at most ${most}`}
    >
      <title>{`${label}: at most ${most}`}</title>
      <path d={path} />
    </svg>
  );
}
