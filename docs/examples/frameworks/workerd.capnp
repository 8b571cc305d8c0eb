using Workerd = import "/workerd/workerd.capnp";

const config :Workerd.Config = (
  sockets = [(name = "http", address = "127.0.0.1:9080", http = (), service = "support")],
  services = [
    (name = "support", worker = .support),
    # The shop runs on this machine, which a worker may not reach by default.
    (name = "internet", network = (
      allow = ["public", "local"],
      tlsOptions = (trustBrowserCas = true),
    )),
  ],
);

const support :Workerd.Worker = (
  compatibilityDate = "2026-12-01",
  modules = [
    (name = "workerd.js", esModule = embed "bundle/workerd.js"),
    (name = "sdk.wasm", wasm = embed "bundle/sdk.wasm"),
  ],
  bindings = [
    (name = "OPENAI_API_KEY", fromEnvironment = "OPENAI_API_KEY"),
    (name = "OPENAI_BASE_URL", fromEnvironment = "OPENAI_BASE_URL"),
    (name = "SHOP_URL", fromEnvironment = "SHOP_URL"),
  ],
);
