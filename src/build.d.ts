interface ImportMeta {
  /** Spares the next start the compiling; only in a build: see `cli/load-build.js`. */
  readonly keepCompiled?: (
    kind: "node" | "help" | "command" | "node-port-command" | "query",
  ) => void;
}
