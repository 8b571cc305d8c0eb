/** The rows of the first part's table, and how far the aged cluster may be from the empty one. */

interface Bound {
  readonly times?: number;
  readonly plus?: number;
}

interface Figure {
  readonly label: string;
  /** A figure without a bound has to grow with the store, or with the machine's other work. */
  readonly bound?: Bound;
}

/** Elections and the machine's other work vary a wait by a second or two. */
const WAIT: Bound = { times: 2, plus: 2 };
const WITHIN_SECONDS: Bound = { plus: 5 };

export const FIGURES = {
  store: { label: "store of a node, MiB" },
  restCpu: { label: "at rest: % of a core for each node", bound: { plus: 2 } },
  restMemory: { label: "at rest: memory of a node, MiB" },
  callCpu: { label: "a call: CPU of all nodes, µs", bound: { times: 1.3 } },
  failoverWait: { label: "failover: longest call, s", bound: WAIT },
  startCpu: { label: "start after kill -9: CPU until ready, s", bound: { times: 2 } },
  startMemory: { label: "start after kill -9: peak memory, MiB", bound: { times: 2 } },
  start: { label: "start after kill -9: until ready, s" },
  firstPage: { label: "console: first page, s", bound: WITHIN_SECONDS },
  firstList: { label: "console: newest and unfinished calls, s", bound: WITHIN_SECONDS },
  indexCpu: { label: "console: CPU for the whole index, s" },
  indexDisk: { label: "console: the index, MiB" },
  indexMemory: { label: "console: peak of the query process, MiB", bound: { times: 0, plus: 500 } },
  backup: { label: "backup: duration, s" },
  backupCpu: { label: "backup: CPU of all nodes, s" },
  backupSize: { label: "backup: size, MiB" },
  backupWait: { label: "backup: longest call, s", bound: WAIT },
  restore: { label: "restore: duration, s" },
  restoreCpu: { label: "restore: CPU, s" },
  join: { label: "join: until the node has its share, s" },
  joinCpu: { label: "join: CPU of all nodes, s" },
  joinP99: { label: "join: p99 of calls, ms" },
  joinWait: { label: "join: longest call, s", bound: WAIT },
} as const satisfies Record<string, Figure>;

export type FigureName = keyof typeof FIGURES;
export type Figures = Partial<Record<FigureName, number>>;

export interface JudgedFigure {
  readonly label: string;
  readonly empty: number;
  readonly aged: number;
  readonly max: number | undefined;
  readonly holds: boolean;
}

/** Judges the figures that either cluster has. One that the other lacks does not hold. */
export function judgeFigures(ofEmpty: Figures, ofAged: Figures): JudgedFigure[] {
  const names = Object.keys(FIGURES) as FigureName[];
  return names
    .filter((name) => name in ofEmpty || name in ofAged)
    .map((name) => {
      const { label, bound }: Figure = FIGURES[name];
      const [empty = Number.NaN, aged = Number.NaN] = [ofEmpty[name], ofAged[name]];
      const max = bound && empty * (bound.times ?? 1) + (bound.plus ?? 0);
      const isMeasured = Number.isFinite(empty) && Number.isFinite(aged);
      return { label, empty, aged, max, holds: isMeasured && aged <= (max ?? aged) };
    });
}
