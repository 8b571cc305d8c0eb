# The one entry point for people and CI. `make` alone lists the targets.

NODE    = $(shell [ -x node_modules/.bin/node ] && echo node_modules/.bin/node || echo node)
VITEST  = $(NODE) node_modules/vitest/vitest.mjs run --config test/vitest.config.ts
TSC     = $(NODE) node_modules/typescript/bin/tsc
BIOME   = $(NODE) node_modules/@biomejs/biome/bin/biome
PROTOC  = $(NODE) node_modules/protobufjs-cli/bin

# Folders that compile without any library of the platform: each has a tsconfig.json of its own.
PURE = $(patsubst %/tsconfig.json,%,$(wildcard $(addsuffix /tsconfig.json, \
  cluster/base cluster/raft cluster/partitioning src/core/* src/runtime/invoker/attempt src/console)))

SOURCES = $(shell find src cluster proto -type f \( -name '*.ts' -o -name '*.js' \) 2>/dev/null)

ORACLE = test/compat/conformance/node_modules/.stet-setup

.DEFAULT_GOAL := help
.PHONY: tracing backup-drill everything
.PHONY: .build/revision help setup dev cluster build check format test replay-record test-raft packages newcomer manifests h2spec grpc ui web-ui integration connectors conformance \
  ordinary sql-compat soak sdk kafka examples crash crash-ingestion crash-outbox bench failover-bench linearizability upgrade proto generate verify clean

help:
	@awk -F ':.*## ' '/^[a-z-]+:.*## / { printf "  make %-14s %s\n", $$1, $$2 }' Makefile

setup: build ## install the pinned dependencies (Node included) and build; node_modules/.bin/stet runs it

# Installs only when the lock file differs from the one that was installed last.
node_modules/.stet-setup: package-lock.json
	@cmp -s package-lock.json $@ || { echo "Installing dependencies" && npm ci --loglevel=error; }
	@cp package-lock.json $@
	@ln -sf ../../src/cli/launcher.js node_modules/.bin/stet

# The original's binaries: 200 MB, for the targets that compare with it.
$(ORACLE): test/compat/conformance/package-lock.json
	@cmp -s $< $@ || { echo "Installing the original server" && \
	  npm ci --loglevel=error --ignore-scripts --prefix test/compat/conformance; }
	@cp $< $@

build: .build/stet.mjs .build/ui .build/revision ## bundle src/main.ts into .build/stet.mjs

# What --version says besides the version. It is no part of the bundle, which a commit alone need not
# rebuild. Passed in (make build REVISION=...), else of the checkout, else of the archive made of one.
REVISION ?= $(shell if [ -e .git ]; then git describe --always --dirty --abbrev=12 --exclude='*'; \
  else grep -v Format src/revision.txt; fi 2>/dev/null)

.build/revision:
	@mkdir -p .build && echo "$(REVISION)" > $@

BUNDLE = @$(NODE) deploy/packages/bundle.js
BUNDLED_WITH = node_modules/.stet-setup package.json deploy/packages/bundle.js

.build/stet.mjs: $(BUNDLED_WITH) $(SOURCES)
	$(BUNDLE) server

.build/ui: $(BUNDLED_WITH) deploy/packages/manual.js \
  $(shell find src/console src/core cluster/base docs README.md deploy/README.md -type f)
	$(BUNDLE) console

.build/types: $(BUNDLED_WITH) deploy/packages/tsconfig.json $(wildcard src/libraries/*/*.ts)
	$(BUNDLE) types

# With job control Ctrl-C ends the command, and not make, which would call that an error.
dev: setup ## start one node with a registered sample service; state in ./.stet/dev
	@bash -c '[ -t 0 ] && set -m; node_modules/.bin/stet dev -- $(NODE) test/fixtures/sample/serve.ts; exit $$?'

cluster: setup ## start three nodes with the same sample service; state in ./.stet/cluster
	@bash -c '[ -t 0 ] && set -m; $(NODE) test/fixtures/sample/cluster.ts $(ARGS); exit $$?'

check: node_modules/.stet-setup ## format, types (root and pure folders), lint, generated code fresh, tidy
	@$(BIOME) ci --diagnostic-level=warn .
	@$(TSC) -p tsconfig.json
	@for folder in $(PURE); do $(TSC) -p $$folder/tsconfig.json || exit 1; done
	@$(MAKE) -s generate OUT=.build/proto && diff -r .build/proto proto/gen \
	  || { echo "proto/gen is stale: run make proto"; exit 1; }
	@$(VITEST) --project tidy

format: node_modules/.stet-setup ## rewrite the sources in the common format
	@$(BIOME) check --write .

test: node_modules/.stet-setup ## unit, scenario and replay tests
	@$(VITEST) --project unit

replay-record: setup ## let this build write the replay fixture of a release: make replay-record VERSION=2
	@$(NODE) test/simulation/stored-data/record.ts --version "$(VERSION)"

test-raft: node_modules/.stet-setup ## run etcd-format scripts against the Raft core: make test-raft DIR=folder
	@test -n "$(DIR)" || { echo "Usage: make test-raft DIR=folder"; exit 2; }
	@RAFT_TESTDATA_DIR="$(abspath $(DIR))" $(VITEST) --project unit test/simulation/scenario/raft

packages: build .build/types ## packages for others, in .build/packages; each is installed and tried
	@$(NODE) test/product/packages/run.ts $(ARGS)

newcomer: build .build/types ## from nothing to a first service that is changed and killed, on machines with other tools
	@$(NODE) test/product/newcomer/run.ts $(ARGS)

manifests: node_modules/.stet-setup ## Helm, Kubernetes and Compose read what is in deploy/; needs Go
	@$(NODE) test/product/manifests/run.ts $(ARGS)

h2spec: node_modules/.stet-setup ## h2spec against the HTTP/2 server of the ingress; needs it (H2SPEC=path) or Go
	@$(NODE) test/compat/http2/run.ts $(ARGS)

grpc: setup ## gRPC clients of others call handlers; needs Go, Python, Java with Maven, Chromium
	@$(NODE) test/compat/grpc/run.ts $(ARGS)

sim: node_modules/.stet-setup ## whole clusters under virtual time: make sim SECONDS=60, make sim SEED=7
	@$(NODE) test/simulation/nodes/run.ts $(if $(SEED),--from $(SEED) --seeds 1 --trace,--seconds $(or \
	  $(SECONDS),60) $(if $(FROM),--from $(FROM))) $(if $(KIND),--kind $(KIND)) $(ARGS)

planted-bugs: node_modules/.stet-setup ## plants known defects one by one; each must be found
	@$(NODE) test/simulation/planted-bugs.ts $(ARGS)

ui: setup ## open every page of the console in Chromium, and take pictures of it
	@$(NODE) test/product/console/run.ts $(ARGS)

web-ui: setup $(ORACLE) ## the original's web UI, in Chromium, with the admin API of Stet
	@$(NODE) test/compat/web-ui/run.ts $(ARGS)

integration: setup ## real sockets, real RocksDB, real processes
	@INTEGRATION=in-parts $(VITEST) --project 'integration-*'

connectors: setup ## the same with other systems: Lambda, PostgreSQL, the SQL engine, object stores, sign-on, webhooks, traces
	@INTEGRATION=in-parts $(VITEST) --project connectors

conformance: setup $(ORACLE) ## the same suite against the original server and against Stet
	@$(NODE) test/compat/conformance/run.ts $(ARGS)

cli-compat: setup $(ORACLE) ## the original's command against both servers, and stet with the same words
	@$(NODE) test/compat/cli/run.ts $(ARGS)

ordinary: setup $(ORACLE) ## what happens to a server every day, beside the original
	@$(NODE) test/faults/ordinary/run.ts $(ARGS)

sql-compat: setup $(ORACLE) ## the same SQL to the original and to Stet
	@$(NODE) test/compat/sql/run.ts $(ARGS)

soak: setup ## three nodes under everything ordinary at once, for half an hour
	@$(NODE) test/faults/soak/run.ts $(ARGS)

sdk: setup ## deployments in Python, Go, Java and Rust; needs those toolchains
	@$(NODE) test/compat/sdk/run.ts $(ARGS)

tracing: setup $(ORACLE) ## a trace over three SDKs in the OpenTelemetry Collector, beside the original
	@$(NODE) test/compat/tracing/run.ts $(ARGS)

examples: setup ## the examples of docs/examples in all languages do what they show
	@$(NODE) test/product/examples/run.ts $(ARGS)

kafka: setup $(ORACLE) ## a real broker: clients, subscriptions, and a million records under faults; needs Java with Maven
	@$(VITEST) --project kafka
	@$(NODE) test/faults/everything/run.ts --mode kafka $(ARGS)

crash: setup ## SIGKILL under load, again and again; nothing lost, nothing twice
	@$(NODE) test/faults/crash/run.ts $(ARGS)

crash-ingestion: setup ## a stream of sends while nodes are killed; each takes effect once, in order
	@$(NODE) test/faults/crash/ingestion/run.ts $(ARGS)

crash-outbox: setup ## rows of an outbox while nodes and PostgreSQL fail; each takes effect once, in order
	@$(NODE) test/faults/everything/run.ts --mode outbox $(ARGS)

everything: setup ## all features at once, through faults and a restore; needs Java with Maven, Python
	@$(NODE) test/faults/everything/run.ts $(ARGS)

backup-drill: setup ## backups to an S3 server while nodes are killed; restored copies balance; needs Python
	@$(NODE) test/faults/everything/run.ts --mode drill $(ARGS)

bench: setup $(ORACLE) ## the original server and Stet in alternating rounds on this machine
	@$(NODE) test/bench/run.ts $(ARGS)

failover-bench: setup $(ORACLE) ## kill, stop, freeze and cut off a node: how long who waits, beside the original
	@$(NODE) test/faults/failover/run.ts $(ARGS)

linearizability: setup ## what clients of three nodes saw under faults, checked
	@$(NODE) test/faults/linearizability/run.ts $(ARGS)

upgrade: setup ## a rolling restart under load from an earlier revision, and back: make upgrade FROM=HEAD~5
	@$(NODE) test/faults/upgrade/run.ts $(if $(FROM),--from $(FROM)) $(ARGS)

proto: node_modules/.stet-setup ## regenerate proto/gen
	@$(MAKE) -s generate OUT=proto/gen

# What clients of gRPC are told of the built-in services, and messages that protobufjs reads, as JSON.
generate:
	@rm -rf $(OUT) && mkdir -p $(OUT)
	@for source in proto/reflected/*.proto proto/deployment.proto proto/restate/ingestion.proto; do \
	  $(PROTOC)/pbjs -t json --keep-case -o $(OUT)/$$(basename $$source .proto).json $$source || exit 1; \
	done

verify: check test integration connectors ## everything a merge needs

clean: ## remove what was built and the state of `make dev`; keeps node_modules
	rm -rf .build .stet .bench
