/** The structured data of a log line, printed as fields beside the message. */
export type LogFields = Readonly<Record<string, unknown>>;

/**
 * A structured logger. Messages start with a capital letter, and variable data goes into fields.
 */
export interface Logger {
  error(message: string, fields?: LogFields): void;
  warn(message: string, fields?: LogFields): void;
  info(message: string, fields?: LogFields): void;
  debug(message: string, fields?: LogFields): void;
  /** A logger that adds `fields` to every line. */
  child(fields: LogFields): Logger;
}
