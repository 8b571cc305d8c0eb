const WIDTH = 100;
const HEIGHT = 24;

/** Draws counts over time as a line, in the colour of the enclosing element's state. */
export function TrendLine({ counts, label }: { counts: readonly number[]; label: string }) {
  const top = Math.max(1, ...counts);
  const points = counts.map((count, index) => {
    const x = (index * WIDTH) / (counts.length - 1);
    return `${x.toFixed(1)},${(HEIGHT - 2 - (count / top) * (HEIGHT - 4)).toFixed(1)}`;
  });
  return (
    <svg class="trend" viewBox={`0 0 ${WIDTH} ${HEIGHT}`} preserveAspectRatio="none" role="img">
      <title>{label}</title>
      <path d={`M0,${HEIGHT - 2} ${points.join(" ")}V${HEIGHT - 2}z`} />
      <polyline points={points.join(" ")} />
    </svg>
  );
}
