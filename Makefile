# The one entry point for people and CI. `make` alone lists the targets that have `##`, and
# `make help ALL=1` adds those with `###`. `make release` runs each new target, unless it stands
# under "Build and run" or "Benchmarks".

NODE    = $(shell [ -x node_modules/.bin/node ] && echo node_modules/.bin/node || echo node)
VITEST  = $(NODE) test/run-vitest.ts
TSC     = $(NODE) node_modules/typescript/bin/tsc $(TSC_FLAGS)
BIOME   = $(NODE) node_modules/@biomejs/biome/bin/biome
PROTOC  = $(NODE) node_modules/protobufjs-cli/bin

# Folders that compile without any library of the platform: each has a tsconfig.json of its own.
PURE = $(patsubst %/tsconfig.json,%,$(wildcard $(addsuffix /tsconfig.json, \
  cluster/base cluster/raft cluster/partitioning src/core/* src/runtime/invoker/attempt src/console)))

SOURCES = $(shell find src cluster proto -path src/cli/templates -prune -o \
  -type f \( -name '*.ts' -o -name '*.js' -o -name providers.json \) -print 2>/dev/null)

ORACLE = test/compat/conformance/node_modules/.stet-setup

# Every target with a plain name is phony. Those that list a run.ts share the rule below.
TARGETS := $(sort $(shell sed -n 's/^\([a-z][a-z0-9-]*\):.*/\1/p' Makefile))
RUNNERS := $(sort $(shell sed -n 's/^\([a-z][a-z0-9-]*\):.*\/run\.ts.*/\1/p' Makefile))
OPTIONS =

# Without this, make searches its own rules for a way to build each source file.
MAKEFLAGS += --no-builtin-rules
.DEFAULT_GOAL := help
.PHONY: $(TARGETS) .build/revision

$(RUNNERS):
	@$(NODE) $(filter %/run.ts,$^) $(OPTIONS) $(ARGS)

# Runs `npm ci` with the given options. Without a terminal npm is silent for minutes, so a loop
# reports every five seconds. The loop ends with the recipe's shell.
install = { waited=0; while sleep 1 && kill -0 $$$$ 2>/dev/null; do waited=$$((waited + 1)); \
  [ $$((waited % 5)) -ne 0 ] || echo "  still installing ($$waited s)"; done & } && \
  npm ci --loglevel=error $(1)

# Installs only when the lock file differs from the one that was installed last. npm 10 drops
# the link to the packaged Node when it leaves out those of other platforms, so this makes it again.
node_modules/.stet-setup: package-lock.json
	@cmp -s package-lock.json $@ || { echo "Installing dependencies" && $(call install,); }
	@cp package-lock.json $@
	@cd node_modules/.bin && for node in ../node-*/bin/node; do [ ! -x $$node ] || ln -sf $$node node; done
	@ln -sf ../../src/cli/launcher.js node_modules/.bin/stet

# The original's binaries: 200 MB, for the targets that compare with it.
$(ORACLE): test/compat/conformance/package-lock.json
	@cmp -s $< $@ || { echo "Installing the original server" && \
	  $(call install,--ignore-scripts --prefix test/compat/conformance); }
	@cp $< $@

# The emulators of Azure Blob Storage and Google Cloud Storage.
EMULATORS = test/compat/stores/programs/node_modules
$(EMULATORS)/.stet-setup: test/compat/stores/programs/package-lock.json
	@cmp -s $< $@ || { echo "Installing Azurite" && \
	  $(call install,--ignore-scripts --prefix test/compat/stores/programs); }
	@cp $< $@

$(EMULATORS)/.bin/fake-gcs-server: $(EMULATORS)/.stet-setup
	@echo "Building fake-gcs-server"
	@GOBIN=$(abspath $(@D)) go install github.com/fsouza/fake-gcs-server@v1.56.1 && touch $@

# The pinned tools for Python. uv installs them in an eighth of the time that pip takes.
PYTHON_TOOLS = .build/python/tools
$(PYTHON_TOOLS)/.stet-setup: test/product/python/requirements.txt
	@cmp -s $< $@ || { echo "Installing ruff, mypy and pytest" && rm -rf $(@D) && \
	  python3 -m venv --without-pip $(@D) && \
	  python3 -m pip --python $(@D)/bin/python install --quiet --no-compile $$(grep '^uv==' $<) && \
	  $(@D)/bin/uv pip install --quiet --python $(@D)/bin/python --no-deps -r $<; }
	@cp $< $@

# The web frameworks in which the tests mount handlers.
MOUNT_APPS = test/integration/mount/apps
$(MOUNT_APPS)/node_modules/.stet-setup: $(MOUNT_APPS)/package-lock.json
	@cmp -s $< $@ || { echo "Installing Express, Hono and Sentry" && \
	  $(call install,--ignore-scripts --no-audit --no-fund --prefix $(MOUNT_APPS)); }
	@cp $< $@

# The version of Bun that docs/frameworks.md names.
.build/bun/.stet-setup: docs/examples/frameworks/package.json
	@npm install --silent --ignore-scripts --no-audit --no-fund --prefix $(@D) \
	  bun@$$($(NODE) -p 'require("./$<").devDependencies.bun')
	@touch $@

# The conformance suite and the clients of MCP.
MCP = test/compat/mcp/clients
MCP_CLIENTS = $(MCP)/node_modules/.stet-setup .build/mcp/python/.stet-setup
$(MCP)/node_modules/.stet-setup: $(MCP)/package-lock.json
	@cmp -s $< $@ || { echo "Installing the clients of MCP" && \
	  $(call install,--ignore-scripts --no-audit --no-fund --prefix $(MCP)); }
	@cp $< $@

install-for-mcp = cmp -s $< $@ || { echo "Installing $<" && rm -rf $(@D) && \
  $(PYTHON_TOOLS)/bin/uv pip install --quiet --python $(PYTHON_TOOLS)/bin/python --no-deps \
  --target $(@D) -r $<; } && cp $< $@
.build/mcp/python/.stet-setup: $(MCP)/requirements.txt $(PYTHON_TOOLS)/.stet-setup
	@$(install-for-mcp)
.build/mcp/agents/.stet-setup: $(MCP)/agents-requirements.txt $(PYTHON_TOOLS)/.stet-setup
	@$(install-for-mcp)

# --version prints this revision. It stays outside the bundle, so that a commit needs no rebuild.
# It comes from `make build REVISION=...`, else from git, else from what `git archive` has filled in.
REVISION ?= $(shell if [ -e .git ]; then git describe --always --dirty --abbrev=12 --exclude='*'; \
  else grep -v Format src/revision.txt; fi 2>/dev/null)

.build/revision:
	@mkdir -p .build && echo "$(REVISION)" > $@

BUNDLE = @$(NODE) deploy/packages/bundle.js
BUNDLED_WITH = node_modules/.stet-setup package.json deploy/packages/bundle.js

.build/stet.mjs: $(BUNDLED_WITH) deploy/packages/global-constants.js $(SOURCES)
	@echo "Building the server"
	$(BUNDLE) server

.build/ui: $(BUNDLED_WITH) deploy/packages/manual.js \
  $(shell find src/console src/core cluster/base docs README.md CHANGELOG.md deploy/README.md \
    -name node_modules -prune -o -type f -print)
	@echo "Building the console"
	$(BUNDLE) console

.build/sbom.cdx.json: .build/stet.mjs .build/ui deploy/packages/bill-of-materials.js
	$(BUNDLE) sbom

DECLARED_WITH = $(BUNDLED_WITH) deploy/packages/tsconfig.json deploy/packages/declarations.js

.build/types: $(DECLARED_WITH) $(wildcard src/libraries/*/*.ts)
	@echo "Building the type declarations"
	$(BUNDLE) types

# Lists folders too, so that a file that was removed counts as a change.
contents = $(shell find $(1) \( -name node_modules -o -name '.?*' -o -name __pycache__ \) \
  -type d -prune -o -print)

.build/library: $(DECLARED_WITH) $(wildcard deploy/packages/*.js deploy/packages/library/*) \
  $(call contents,src/libraries src/core/model src/platform/http2-server src/platform/listener \
    cluster/async cluster/base cluster/http2)
	@echo "Building the library"
	$(BUNDLE) library

.build/templates: $(BUNDLED_WITH) $(call contents,src/cli/templates)
	$(BUNDLE) templates

# The examples import the library as an app does.
EXAMPLE_LIBRARY = docs/examples/node_modules/stet-library
$(EXAMPLE_LIBRARY): .build/library
	@rm -rf $@ && mkdir -p $@
	@tar -xzf $</stet-library-*.tgz -C $@ --strip-components=1 package/package.json package/esm

##@ Build and run

help:
	@awk -F ':.*## ' -v all="$(ALL)" '/^##@ / { print substr($$0, 5) } \
	  /^[a-z][a-z0-9-]*:.*## / && (all || !/###/) { printf "  make %-16s %s\n", $$1, $$2 } \
	  END { if (!all) print "make help ALL=1 also lists parts and short forms, and what they need." }' Makefile

setup: build ## install Node and the dependencies, and build node_modules/.bin/stet
	@$(if $(filter setup,$(MAKECMDGOALS)),echo "Ready: run make dev or node_modules/.bin/stet",:)

build: .build/stet.mjs .build/ui .build/sbom.cdx.json .build/library .build/templates $(EXAMPLE_LIBRARY) .build/revision ### bundle src/main.ts into .build/stet.mjs

# With job control, Ctrl-C ends the command but not make, which would report an error.
dev: setup ## start one node with a registered sample service; state in ./.stet/dev
	@bash -c '[ -t 0 ] && set -m; node_modules/.bin/stet dev -- $(NODE) test/fixtures/sample/serve.ts; exit $$?'

cluster: setup ## start three nodes with the same sample service; state in ./.stet/cluster
	@bash -c '[ -t 0 ] && set -m; $(NODE) test/fixtures/sample/cluster.ts $(ARGS); exit $$?'

format: node_modules/.stet-setup ## rewrite the sources in the common format
	@$(BIOME) check --write .

proto: node_modules/.stet-setup ## regenerate proto/gen
	@$(MAKE) -s generate OUT=proto/gen

# Converts to JSON the services that gRPC reflection describes, and the messages that protobufjs reads.
generate:
	@rm -rf $(OUT) && mkdir -p $(OUT)
	@for source in proto/reflected/*.proto proto/deployment.proto proto/restate/ingestion.proto; do \
	  $(PROTOC)/pbjs -t json --keep-case -o $(OUT)/$$(basename $$source .proto).json $$source || exit 1; \
	done

system-packages: ### install what verify needs, or the gate with ARGS=--release; from Debian, as root or with sudo
	@.ci/install $(ARGS)

oracle: $(ORACLE) ### install Restate, for the scripts that you start without make
python-tools: $(PYTHON_TOOLS)/.stet-setup
mount-apps: $(MOUNT_APPS)/node_modules/.stet-setup
emulators: $(EMULATORS)/.bin/fake-gcs-server

clean: ## remove the build, the gate's results and the state of `make dev`
	rm -rf .build .stet .bench

##@ Benchmarks

bench: setup $(ORACLE) test/bench/run.ts ## Restate and Stet in alternating rounds on this machine
failover-bench: setup $(ORACLE) test/faults/failover/run.ts ## how long clients wait when a node fails, beside Restate
objects-bench: setup test/bench/objects/run.ts ### lists and expiry beside a million objects, and what they add to a write
streams-bench: setup test/bench/streams/run.ts ### delay and CPU time of a token, with 5,000 readers and with 5,000 streams
serve-bench: setup test/bench/serve/run.ts ### CPU time of a handler behind the library's serve, beside restate.serve

##@ Before a merge or a release

check: lint tidy ## format, lint, types and the rules of the layout

lint: node_modules/.stet-setup ### format and lint of all code, types of the source, generated code fresh
	@$(BIOME) ci --diagnostic-level=warn .
	@$(TSC) -p tsconfig.json
	@for folder in $(PURE); do $(TSC) -p $$folder/tsconfig.json || exit 1; done
	@$(MAKE) -s generate OUT=.build/proto && diff -r .build/proto proto/gen \
	  || { echo "proto/gen is stale: run make proto"; exit 1; }

tidy: node_modules/.stet-setup ### the rules of the layout, and generated pages fresh; needs Python 3.15
	@$(VITEST) --project tidy $(ARGS)

test-types: node_modules/.stet-setup python-tools ### the tests compile, and so the tests of the libraries' types hold
	@$(TSC) -p test/tsconfig.json
	@$(NODE) test/product/python/run.ts --test-types

test: node_modules/.stet-setup ## the quick tests; one file or folder of any kind: make test ARGS=path
	@$(VITEST) $(ARGS)

test-raft: node_modules/.stet-setup ### run etcd-format scripts against the Raft core: make test-raft DIR=folder
	@test -n "$(DIR)" || { echo "Usage: make test-raft DIR=folder"; exit 2; }
	@RAFT_TESTDATA_DIR="$(abspath $(DIR))" $(VITEST) --project unit test/simulation/scenario/raft $(ARGS)

integration: setup python-tools mount-apps ## real sockets, real RocksDB, real processes
	@INTEGRATION=core $(VITEST) --project 'integration*' $(ARGS)

connectors: setup ### the same with other systems: Lambda, PostgreSQL, the SQL engine, object stores, sign-on, webhooks, traces
	@INTEGRATION=connectors $(VITEST) --project 'integration*' $(ARGS)

integration-all: setup python-tools mount-apps ### integration and connectors in one run, which takes less time than both
	@INTEGRATION=all $(VITEST) --project 'integration*' $(ARGS)

integration-short: setup python-tools mount-apps ### the part of integration-all that CI runs
	@INTEGRATION=short $(VITEST) --project 'integration*' $(ARGS)

integration-long: setup python-tools mount-apps ### its other files, which are the longest
	@INTEGRATION=long $(VITEST) --project 'integration*' $(ARGS)

verify: ## all that CI runs; needs Linux
	@.ci/run

mutants: setup test/mutants/run.ts ## plant defects in new lines, and list the survivors: make mutants BASE=main
mutants: OPTIONS = $(if $(BASE),--base $(BASE)) $(if $(SECONDS),--seconds $(SECONDS)) $(if $(SEED),--seed $(SEED))
release: node_modules/.stet-setup test/release/run.ts ## the gate: every check on a clean checkout; takes hours, and resumes
# The gate refuses these words, so that a mistake such as ONLY=kafka does not start all of it.
release: OPTIONS = $(foreach name,$(filter-out ARGS,$(.VARIABLES)),$(if $(filter command,$(origin $(name))),$(name)))

replay-record: setup python-tools ### let this build write the replay fixture of a release: make replay-record VERSION=2
	@$(NODE) test/simulation/stored-data/record.ts --version "$(VERSION)"

##@ Seeded tests

simulation: node_modules/.stet-setup ## whole clusters under virtual time, always with the same seeds
	@$(VITEST) --project simulation $(ARGS)

sim: node_modules/.stet-setup test/simulation/nodes/run.ts ## the same with other seeds: make sim SECONDS=60, make sim SEED=7
sim: OPTIONS = $(if $(SEED),--from $(SEED) --seeds 1 --trace,--seconds $(or \
	  $(SECONDS),60) $(if $(FROM),--from $(FROM))) $(if $(KIND),--kind $(KIND))

planted-bugs: node_modules/.stet-setup ## plants known bugs one by one; each must be found
	@$(NODE) test/simulation/planted-bugs.ts $(ARGS)

parallel: setup python-tools test/integration/parallel/run.ts ## random programs of parallel work in both libraries, with new seeds

##@ Compatibility

beside-restate: conformance cli-compat sql-compat web-ui tracing ## the same behaviour: conformance, cli-compat, sql-compat, web-ui, tracing
conformance: setup $(ORACLE) test/compat/conformance/run.ts ### the same suite against Restate and against Stet
cli-compat: setup $(ORACLE) test/compat/cli/run.ts ### Restate's command against both servers, and stet with the same words
sql-compat: setup $(ORACLE) test/compat/sql/run.ts ### the same SQL to Restate and to Stet
web-ui: setup $(ORACLE) test/compat/web-ui/run.ts ### Restate's web UI, in Chromium, with the admin API of Stet
tracing: setup $(ORACLE) test/compat/tracing/run.ts ### a trace over three SDKs in the OpenTelemetry Collector, beside Restate
conformance-stet: setup test/compat/conformance/run.ts ### that suite against Stet alone, as CI runs it
conformance-stet: OPTIONS = --way stet

languages: sdk sdk-steps frameworks examples ## handlers of other SDKs: sdk, sdk-steps, frameworks, examples
sdk: setup test/compat/sdk/run.ts ### deployments in Python, Go, Java and Rust; needs those toolchains
sdk-steps: setup test/compat/sdk/steps/run.ts ### long steps in Go and Java run once through pauses, stops and moves; needs those toolchains
frameworks: setup test/compat/frameworks/run.ts ### agent frameworks, Deno, Bun and workerd repeat no recorded step; needs Linux, Python
examples: setup test/product/examples/run.ts ### the examples of docs/examples in all languages do what they show
long-steps: setup python-tools mount-apps .build/bun/.stet-setup ### long steps of mounts run once behind nginx and on Bun; needs nginx
	@LONG_STEPS=1 $(VITEST) --project 'integration*' $(or $(ARGS),$(wildcard test/integration/mount/*-hosts.test.ts))

clients: grpc stream-clients mcp h2spec ## third-party clients: grpc, stream-clients, mcp, h2spec
grpc: setup test/compat/grpc/run.ts ### third-party gRPC clients call handlers; needs Go, Python, Java with Maven, Chromium
stream-clients: setup test/compat/streams/run.ts ### third-party clients, follow and the AI SDK read streams through faults; needs nginx, Python, Chromium
mcp: setup $(MCP_CLIENTS) .build/mcp/agents/.stet-setup test/compat/mcp/run.ts ### the conformance scenarios and clients of MCP use handlers as tools; needs Python 3.15
h2spec: node_modules/.stet-setup test/compat/http2/run.ts ### h2spec against the HTTP/2 server of the ingress; needs it (H2SPEC=path) or Go
mcp-short: setup $(MCP_CLIENTS) test/compat/mcp/run.ts ### the same with one node and a call of 8 s, as CI runs it
mcp-short: OPTIONS = --short

systems: kafka stores keycloak import ## real peers: kafka, stores, keycloak, import

kafka: setup $(ORACLE) ### a real broker: clients, subscriptions, and a million records under faults; needs Linux, Java with Maven
	@$(VITEST) --project kafka
	@$(NODE) test/faults/everything/run.ts --mode kafka $(ARGS)

stores: setup emulators ### backups in Azurite and fake-gcs-server; needs Linux and Go
	@$(VITEST) --project stores $(ARGS)

keycloak: setup ### people and programs sign in at a real Keycloak; needs Java with Maven
	@$(VITEST) --project keycloak $(ARGS)

import: setup $(ORACLE) ### a shop moves from Restate to Stet, and back: make import OBJECTS=100000 ORDERS=1000; needs Linux
	@$(VITEST) --project import --bail 1 $(ARGS)

kafka-short: setup $(ORACLE) ### subscriptions to a real broker, as CI runs them; needs Linux, Java with Maven
	@$(VITEST) --project kafka consumer.test $(ARGS)

import-short: setup $(ORACLE) ### a cron job, a payment and a workflow move from Restate, as CI runs it; needs Linux
	@$(VITEST) --project import --bail 1 examples.test $(ARGS)

##@ Faults under load

crashes: crash crash-ingestion crash-outbox backup-drill ## nothing lost or doubled: crash, crash-ingestion, crash-outbox, backup-drill
crash: setup test/faults/crash/run.ts ### SIGKILL under load, repeatedly; nothing lost, nothing twice
crash-ingestion: setup test/faults/crash/ingestion/run.ts ### a stream of sends while nodes are killed; each takes effect once, in order
crash-outbox: setup test/faults/everything/run.ts ### rows of an outbox while nodes and PostgreSQL fail; each takes effect once, in order
crash-outbox: OPTIONS = --mode outbox
backup-drill: setup test/faults/everything/run.ts ### backups to an S3 server while nodes are killed; restored copies balance; needs Python
backup-drill: OPTIONS = --mode drill

limits: setup test/faults/limits/run.ts ## a model with a rate sees no call too many while handlers and leaders fail
releases: setup test/faults/releases/run.ts ## gradual releases withdraw failing code soon, and keep good code
linearizability: setup test/faults/linearizability/run.ts ## what clients of three nodes saw under faults, checked
upgrade: setup test/faults/upgrade/run.ts ## a rolling restart from an earlier revision, and back: FROM=HEAD~5
upgrade: OPTIONS = $(if $(FROM),--from $(FROM))
production-day: setup $(PYTHON_TOOLS)/.stet-setup $(if $(findstring oracle,$(ARGS)),$(ORACLE)) test/faults/production-day/run.ts ## real sizes, slow steps and several workers, through kills and deploys
ordinary: setup $(ORACLE) test/faults/ordinary/run.ts ## what happens to a server every day, beside Restate
old-cluster: setup test/faults/old-cluster/run.ts ## an aged cluster beside an empty one, and a long load that must level off
everything: setup test/faults/everything/run.ts ## all features together, through faults and a restore; needs Java, Python

##@ What users install and see

packages: build .build/types test/product/packages/run.ts ## release packages, in .build/packages; each is installed and tried
production: build .build/types test/product/packages/run.ts ### docs/production.md as it is printed, in a Debian of its own; needs root, systemd-container, debootstrap
production: OPTIONS = --here --only production

first-apps: newcomer agent-template web-apps add-to-app ## the guides as printed: newcomer, agent-template, web-apps, add-to-app
newcomer: build .build/types test/product/newcomer/run.ts ### from nothing to a first service that is changed and killed, on machines with other tools
agent-template: build .build/types test/product/agent/run.ts ### the agent of stet new, as its README prints it, in Chromium and through faults
web-apps: build .build/types test/product/web-apps/run.ts ### the shops in Next.js and FastAPI, in Chromium, through a kill and three deploys; needs Linux, Python 3.15
add-to-app: setup python-tools test/product/add-to-app/run.ts ### stet add with each package manager; Next.js and Django through CI and a container file; needs Linux, Python 3.15

python: setup $(PYTHON_TOOLS)/.stet-setup test/product/python/run.ts ## ruff for all Python, mypy and pytest for library and templates; needs 3.15
sdk-versions: setup $(PYTHON_TOOLS)/.stet-setup test/product/sdk-versions/run.ts ### the libraries with the oldest and the newest SDK that they accept; needs Python 3.15
manifests: node_modules/.stet-setup test/product/manifests/run.ts ## Helm, Kubernetes and Compose read what is in deploy/; needs Go
kubernetes: node_modules/.stet-setup test/product/kubernetes/run.ts ## chart and images on a Kubernetes and a Docker of its own; needs root
ui: setup test/product/console/run.ts ## open every page of the console in Chromium, and take screenshots
