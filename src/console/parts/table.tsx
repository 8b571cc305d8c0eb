import type { ComponentChildren } from "preact";
import { useShortcuts } from "../frame/keys.ts";

/**
 * A table column: its title, a function that renders a cell, and CSS classes such as `number`,
 * `grows` or `extra` (hidden on phones).
 */
export type Column<T> = readonly [
  title: string,
  cell: (row: T) => ComponentChildren,
  classes?: string,
];

interface TableProps<T> {
  readonly label: string;
  readonly rows: readonly T[];
  readonly columns: readonly Column<T>[];
  readonly keyOf: (row: T) => string;
  /** Returns the state that colours the edge of a row. */
  readonly stateOf?: (row: T) => string | undefined;
  readonly chosen?: T | undefined;
  /** Called when the user selects a row, by clicking or with `j` and `k`. */
  readonly choose?: (row: T) => void;
}

/** A table for short lists, whose columns size to their content. */
export function Table<T>({ label, rows, columns, keyOf, stateOf, chosen, choose }: TableProps<T>) {
  const move = (by: number) => () => {
    const row = rows[rows.indexOf(chosen as T) + by];
    if (row !== undefined) choose?.(row);
  };
  const keys = [
    { key: "j", or: "ArrowDown", does: "next row", run: move(1) },
    { key: "k", or: "ArrowUp", does: "row before", run: move(-1) },
  ];
  useShortcuts(choose === undefined ? [] : keys);
  return (
    <div class="sheet listing">
      <table aria-label={label}>
        <thead>
          <tr>
            {columns.map(([title, , classes]) => (
              <th key={title} class={classes}>
                {title}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {rows.map((row) => (
            <tr
              key={keyOf(row)}
              data-state={stateOf?.(row)}
              aria-current={row === chosen}
              onClick={() => choose?.(row)}
            >
              {columns.map(([title, cell, classes]) => (
                <td key={title} class={classes}>
                  {cell(row)}
                </td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}

interface GaugeProps {
  readonly value: number;
  readonly of: number;
  readonly state: string;
  readonly children: ComponentChildren;
}

/** A gauge: a bar in the colour of a state, followed by its value. */
export function Gauge({ value, of, state, children }: GaugeProps) {
  const width = `${value === 0 ? 0 : Math.min(100, Math.max(4, (100 * value) / of))}%`;
  return (
    <span class="gauge" data-state={state}>
      <span>
        <i style={{ width }} />
      </span>
      {children}
    </span>
  );
}
