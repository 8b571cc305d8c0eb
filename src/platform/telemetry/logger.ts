import type { DestinationStream } from "pino";
import { pino } from "pino";
import type { LogFields, Logger } from "#base/logger";
import { hideSignedTokens } from "#core/model/index";
import type { LogFilter, LogLevel } from "./log-filter.ts";
import { LOG_LEVELS, parseLogFilter } from "./log-filter.ts";
import type { LogFormat, LogLine } from "./log-line.ts";
import { formatLogLine } from "./log-line.ts";
import { createProcessLogWriter } from "./process-output.ts";

export interface LoggerOptions {
  readonly logFilter: string;
  /** If undefined, the format is pretty on a terminal and JSON otherwise. */
  readonly logFormat: LogFormat | undefined;
  readonly ansiCodes: boolean;
  readonly isTerminal: boolean;
  /** Called for every line that is logged. */
  readonly onLine?: (level: LogLevel) => void;
  /** Called for every line that is dropped because it cannot be written, with the reason. */
  readonly onDropped?: (reason: string) => void;
  /** Receives the formatted lines. By default they go to stdout and stderr. */
  readonly write?: (level: LogLevel, line: string) => void;
}

/**
 * The field that names a logger's component. It is printed as the line's `target`, not among its
 * fields.
 */
const COMPONENT_FIELD = "component";

/**
 * Restate's names for these fields, used in all formats but pretty, so that the same log queries
 * work.
 */
const PRINTED_NAMES: Readonly<Record<string, string>> = {
  invocationId: "restate.invocation.id",
  invocationTarget: "restate.invocation.target",
  deploymentId: "restate.deployment.id",
  errorCode: "restate.error.code",
  partition: "partition_id",
  traceId: "trace_id",
};

/**
 * Creates the root logger. Warnings and errors go to stderr, and other lines to stdout. Lines are
 * written before the call returns, so that those before a crash are not lost. If the log's reader
 * stalls, a bounded number of lines is buffered: logging never blocks the node.
 */
export function createLogger(options: LoggerOptions): Logger {
  const format = options.logFormat ?? (options.isTerminal ? "pretty" : "json");
  const colours = options.ansiCodes && options.isTerminal;
  const print = (json: string): string =>
    format === "json" ? json : `${formatLogLine(JSON.parse(json), format, colours)}\n`;
  const { onDropped = () => {} } = options;
  const gapLine = (count: number): string => print(describeGap(count));
  const write = options.write ?? createProcessLogWriter({ gapLine, onDropped });
  const names = format === "pretty" ? {} : PRINTED_NAMES;
  const destination: DestinationStream & { [key: symbol]: unknown; lastLevel?: number } = {
    // Makes pino store the level's number in `lastLevel` before each write.
    [Symbol.for("pino.metadata")]: true,
    write(json: string): void {
      const level = LOG_LEVELS[LEVEL_NUMBERS.indexOf(destination.lastLevel ?? 0)] ?? "info";
      options.onLine?.(level);
      write(level, print(hideSignedTokens(json)));
    },
  };
  const sink = pino(
    {
      level: "trace",
      base: null,
      nestedKey: "fields",
      timestamp: () => `,"timestamp":"${new Date().toISOString()}"`,
      formatters: { level: (label) => ({ level: label.toUpperCase() }) },
    },
    destination,
  );
  return new PinoLogger({ sink, filter: parseLogFilter(options.logFilter), names }, {});
}

/** Returns the JSON line that reports `count` dropped lines. */
function describeGap(count: number): string {
  const line: LogLine = {
    timestamp: new Date().toISOString(),
    level: "WARN",
    target: "stet::log",
    fields: { message: "Lines are missing here: nobody took them", count },
  };
  return `${JSON.stringify(line)}\n`;
}

/** Numbers that pino gives to the levels, in the order of `LOG_LEVELS`. */
const LEVEL_NUMBERS = [Number.POSITIVE_INFINITY, 50, 40, 30, 20, 10];

/** The state that all loggers of a process share. */
interface LoggerRoot {
  /**
   * The root pino logger. Every logger is a direct child of it, since pino would print the field
   * `target` twice in a child of a child.
   */
  readonly sink: pino.Logger;
  readonly filter: LogFilter;
  /** Maps field names to the names under which they are printed, where those differ. */
  readonly names: Readonly<Record<string, string>>;
}

class PinoLogger implements Logger {
  readonly #root: LoggerRoot;
  readonly #sink: pino.Logger;
  readonly #bound: LogFields;
  readonly #rank: number;

  constructor(root: LoggerRoot, bound: LogFields) {
    this.#root = root;
    this.#bound = bound;
    const component = String(bound[COMPONENT_FIELD] ?? "node");
    this.#sink = root.sink.child({ target: `stet::${component}` });
    this.#rank = LOG_LEVELS.indexOf(root.filter.levelOf(component));
  }

  error(message: string, fields?: LogFields): void {
    if (this.#rank >= 1) this.#sink.error(this.#fieldsOf(message, fields));
  }

  warn(message: string, fields?: LogFields): void {
    if (this.#rank >= 2) this.#sink.warn(this.#fieldsOf(message, fields));
  }

  info(message: string, fields?: LogFields): void {
    if (this.#rank >= 3) this.#sink.info(this.#fieldsOf(message, fields));
  }

  debug(message: string, fields?: LogFields): void {
    if (this.#rank >= 4) this.#sink.debug(this.#fieldsOf(message, fields));
  }

  child(fields: LogFields): Logger {
    return new PinoLogger(this.#root, { ...this.#bound, ...fields });
  }

  #fieldsOf(message: string, fields: LogFields | undefined): Record<string, unknown> {
    const { names } = this.#root;
    const printed: Record<string, unknown> = { message };
    for (const [name, value] of Object.entries({ ...this.#bound, ...fields })) {
      if (name === COMPONENT_FIELD || value === undefined) continue;
      printed[names[name] ?? name] = printedValue(value);
    }
    return printed;
  }
}

function printedValue(value: unknown): unknown {
  if (value instanceof Error) return describeError(value);
  return typeof value === "bigint" ? value.toString() : value;
}

/** The maximum depth of a printed `cause` chain. A longer chain is probably a cycle. */
const CAUSES_MAX = 5;

function describeError(error: Error, depth = 0): Record<string, unknown> {
  const described: Record<string, unknown> = { name: error.name, message: error.message };
  if ("code" in error) described["code"] = error.code;
  if ("details" in error) described["details"] = error.details;
  if (error.stack !== undefined) described["stack"] = error.stack;
  if (error.cause instanceof Error && depth < CAUSES_MAX) {
    described["cause"] = describeError(error.cause, depth + 1);
  }
  return described;
}
