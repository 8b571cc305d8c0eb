interface ImportMeta {
  /**
   * Saves V8's compiled code to speed up the next start. It exists only in a build: see
   * `cli/load-build.js`.
   */
  readonly keepCompiled?: (
    kind: "node" | "help" | "command" | "node-port-command" | "query",
  ) => void;
}
