# Build, lint, test and release tasks for VegaDB. Run `make` to list the everyday targets, or
# `make help-all` to list all of them.
#
# The help text comes from this file. A line that starts with `##@` is a heading, the text after
# `##` on a target's line describes the target, and the `##` lines below it add details.

GO          ?= go
GOVULNCHECK ?= golang.org/x/vuln/cmd/govulncheck@v1.11.0
# COMMIT is empty if the working tree has uncommitted changes. In that case, a binary identifies
# itself by its checksum.
COMMIT      := $(shell test -z "$$(git status --porcelain 2>/dev/null)" && git rev-parse --short=12 HEAD 2>/dev/null)
STAMP       ?= -X github.com/prakashpandey/vegadb/internal/base/version.commit=$(COMMIT)
PGO         ?= packaging/vega-server.pgo
TIME        ?= 30s
FROM        ?= b9542ca9f
PREFIX      ?= /usr/local
ARGS        ?=
RUN         ?= .
PACKAGES    ?= ./...
ROWS        ?= all
ROUNDS      ?= 5
SEED        ?= 0
CHECKS      ?= 1000
NODES       ?= 1
REDIS       ?= $(CURDIR)/dist/redis-8.8
REDIS_7     ?= $(CURDIR)/dist/redis-7.2
OLD_SERVERS ?= $(CURDIR)/dist/old-servers
OLD         ?= redis-server=7.2 redis-server=8 valkey-server=9
KEYS        ?= 100000
MIGRATE_TESTS = Follow|Switch|Files|EveryKeyMoves
SEAWEED     ?= $(CURDIR)/dist/seaweedfs
VALKEY      ?= $(CURDIR)/dist/valkey
CONTAINERS  ?= $(CURDIR)/dist/containers
ENGINE      ?= podman
COMPOSE     ?= $(CURDIR)/dist/compose
PROGRAMS    ?= $(CURDIR)/dist/programs
KUBE_TOOLS  ?= $(CURDIR)/dist/kube-tools
ACTIONLINT  ?= $(CURDIR)/dist/actionlint
BIOME       ?= $(CURDIR)/dist/biome-$(BIOME_VERSION)
STATICCHECK ?= $(CURDIR)/dist/staticcheck-$(STATICCHECK_VERSION)
SHELLCHECK  ?= $(CURDIR)/dist/shellcheck-$(SHELLCHECK_VERSION)

# These versions are exact, because a new release can format code differently or add warnings.
BIOME_VERSION       = 2.4.10
SHELLCHECK_VERSION  = 0.11.0
STATICCHECK_VERSION = v0.8.2

# `go test` succeeds even if no test matches. These wrappers turn that case into a failure.
REQUIRE_TESTS = scripts/require-tests.sh
TEST          = $(REQUIRE_TESTS) $(GO) test
# The tests that use go-redis are in separate modules (see test/README.md). Example: $(call TEST_IN,embedded)
TEST_IN       = $(REQUIRE_TESTS) $(GO) -C test/$(1) test

INSTALLED  = $(DESTDIR)$(PREFIX)
MONITORING = $(addprefix packaging/monitoring/,prometheus.yml vegadb-rules.yml grafana-dashboard.json)

# The race detector is slow, so by default it runs only on packages whose goroutines share memory.
RACE_CORE = ./internal/engine/... ./internal/node/partition ./internal/storage/store ./internal/storage/wal ./internal/script
RACE ?= ./client ./internal/nodeclient ./internal/engine ./internal/server ./internal/server/session ./internal/server/proxy/... ./internal/server/netloop ./internal/server/console ./internal/server/pubsub ./internal/storage/wal ./internal/cluster/transport \
       ./internal/base/buffers ./internal/base/timerslack ./internal/base/vfs ./internal/node/recorder

SHELL_SCRIPTS = .ci/run $(shell find . -name '*.sh' -not -path './dist/*' -not -path '*/node_modules/*')

.DEFAULT_GOAL := help

##@ General

.PHONY: help
help: EVERYDAY = build lint test-integration check sim fuzz test-redis bench-regression
help: ## List the everyday targets.
	@echo 'Usage: make TARGET [VARIABLE=VALUE ...]'
	@echo
	@awk -v everyday=' $(EVERYDAY) ' 'BEGIN {FS = ":.*## "} \
		!/^## / {listed = NF > 1 && index(everyday, " " $$1 " ")} \
		listed && !/^## / {printf "  %-18s %s\n", $$1, $$2} \
		listed && /^## / {printf "  %-18s   %s\n", "", substr($$0, 4)}' $(MAKEFILE_LIST)
	@echo
	@echo 'The unit tests need only "go test ./...". Run "make help-all" to list every target.'

.PHONY: help-all
help-all: ## List all targets.
	@echo 'Usage: make TARGET [VARIABLE=VALUE ...]'
	@awk 'BEGIN {FS = ":.*## "} \
		/^##@ / {printf "\n%s\n", substr($$0, 5)} \
		/^[a-z0-9-]+:.*## / {printf "  %-18s %s\n", $$1, $$2} \
		/^## / {printf "  %-18s   %s\n", "", substr($$0, 4)}' $(MAKEFILE_LIST)

##@ Build and release

.PHONY: build
build: ## Build vega-server, vega-client and vega-router in the current directory.
	CGO_ENABLED=0 $(GO) build -trimpath -ldflags "$(STAMP)" -tags grpcnotrace -pgo $(PGO) -o vega-server ./cmd/server
	CGO_ENABLED=0 $(GO) build -trimpath -ldflags "$(STAMP)" -o vega-client ./cmd/client
	CGO_ENABLED=0 $(GO) build -trimpath -ldflags "$(STAMP)" -o vega-router ./cmd/router

# install does not depend on build, because Go is often missing from root's PATH.
.PHONY: install
install: ## Install the binaries, systemd units and example files, and create the
## service's user. Run `make build` first.
## Options: PREFIX (default /usr/local), DESTDIR.
	@test -f vega-server -a -f vega-client -a -f vega-router || { echo "run make build first"; exit 1; }
	install -d "$(INSTALLED)/bin" "$(INSTALLED)/lib/systemd/system" "$(INSTALLED)/lib/sysusers.d" "$(INSTALLED)/share/doc/vegadb/monitoring"
	install -m 755 vega-server vega-client vega-router "$(INSTALLED)/bin"
	install -m 644 packaging/*.service packaging/*.timer "$(INSTALLED)/lib/systemd/system"
	install -m 644 packaging/*.conf packaging/*.toml packaging/users.acl "$(INSTALLED)/share/doc/vegadb"
	install -m 644 $(MONITORING) "$(INSTALLED)/share/doc/vegadb/monitoring"
	install -m 644 packaging/vegadb.sysusers "$(INSTALLED)/lib/sysusers.d/vegadb.conf"
	@if [ -z "$(DESTDIR)" ] && [ "$$(id -u)" = 0 ] && command -v systemd-sysusers >/dev/null; then \
		systemd-sysusers - <packaging/vegadb.sysusers; fi

$(KUBE_TOOLS)/bin/helm:
	micromamba create -y -q -p $(KUBE_TOOLS) -c conda-forge kubernetes-helm=4.2.0 kubernetes-client=1.34

.PHONY: manifests
manifests: $(KUBE_TOOLS)/bin/helm ## Generate packaging/kubernetes from the Helm chart. Requires micromamba.
	PATH="$(KUBE_TOOLS)/bin:$$PATH" scripts/manifests.sh packaging/kubernetes

# pprof is given the binary's relative path, so that the profile does not record the temporary
# directory.
.PHONY: pgo
pgo: ## Record the CPU profile that is used to optimize vega-server (five minutes).
	@dir="$$(mktemp -d)"; trap 'rm -rf "$$dir"' EXIT; \
	CGO_ENABLED=0 $(GO) build -trimpath -o "$$dir/vega-server" ./cmd/server && \
	$(GO) -C bench run ./cmd/compare --server "$$dir/vega-server" --server-profiles "$$dir" --each 1s --rounds 1 --libraries $(PROGRAMS) \
		--rows resp-p1,resp-p16,native,native-batch,fsync-always,types,scripts,lua,quorum-writes,linearizable-reads,limiter,queue,pipelined-writes,pipelined-reads,follower,guide-cluster-reads,guide-cluster-writes,guide-cluster-large,blocked-workers && \
	$(GO) -C "$$dir" tool pprof -proto -output $(abspath $(PGO)) vega-server "$$dir"/*.pprof

.PHONY: release
release: ## Write the archives, deb, rpm, Helm chart, SBOM and checksums to dist/release.
## Use ARGS="--snapshot" to build any commit.
## Requires micromamba, which installs GoReleaser.
	./scripts/release.sh $(ARGS)

##@ Lint and format

.PHONY: lint
lint: lint-web lint-shell lint-go ## Run lint-web, lint-shell and lint-go, as .ci/run does. Requires micromamba.

$(STATICCHECK)/staticcheck:
	GOBIN=$(STATICCHECK) $(GO) install honnef.co/go/tools/cmd/staticcheck@$(STATICCHECK_VERSION)

.PHONY: lint-go
lint-go: $(STATICCHECK)/staticcheck ## Run gofmt, go vet and staticcheck on all modules, build tags and platforms.
## Skips other platforms and a few modules while their files are unchanged, unless LINT=all.
	scripts/lint-go.sh $<

$(BIOME)/bin/biome:
	micromamba create -y -q -p $(BIOME) -c conda-forge biome=$(BIOME_VERSION)

.PHONY: lint-web
lint-web: $(BIOME)/bin/biome ## Lint the JavaScript and CSS, and check their formatting, with Biome.
## Requires micromamba.
	$(BIOME)/bin/biome check --error-on-warnings

.PHONY: format-web
format-web: $(BIOME)/bin/biome ## Format the JavaScript and CSS with Biome. Requires micromamba.
	$(BIOME)/bin/biome format --write

$(SHELLCHECK)/bin/shellcheck:
	micromamba create -y -q -p $(SHELLCHECK) -c conda-forge shellcheck=$(SHELLCHECK_VERSION)

.PHONY: lint-shell
lint-shell: $(SHELLCHECK)/bin/shellcheck ## Check the shell scripts with ShellCheck. Requires micromamba.
	@$(SHELLCHECK)/bin/shellcheck --external-sources --source-path=SCRIPTDIR $(SHELL_SCRIPTS)

$(ACTIONLINT)/bin/actionlint:
	micromamba create -y -q -p $(ACTIONLINT) -c conda-forge actionlint=1.7.12 shellcheck

.PHONY: lint-workflows
lint-workflows: $(ACTIONLINT)/bin/actionlint ## Check the GitHub workflows with actionlint. Requires micromamba.
	PATH="$(ACTIONLINT)/bin:$$PATH" actionlint

.PHONY: lint-chart
lint-chart: $(KUBE_TOOLS)/bin/helm ## Render the Helm chart with valid and invalid values, and check that
## packaging/kubernetes is up to date. Requires micromamba.
	PATH="$(KUBE_TOOLS)/bin:$$PATH" test/kubernetes/lint.sh

.PHONY: vulncheck
vulncheck: ## Check Go and the dependencies for known vulnerabilities.
## Downloads the Go vulnerability database.
	$(GO) run $(GOVULNCHECK) ./...

##@ Everyday tests

.PHONY: test-integration
test-integration: INTEGRATION = -tags integration -timeout 20m $(if $(filter-out .,$(RUN)),-run '$(RUN)') $(ARGS)
test-integration: MAIN_PACKAGES = $(filter-out ./test/embedded,$(PACKAGES))
test-integration: ## Run all unit tests, including the slow ones, and test servers and binaries.
## Example: PACKAGES=./test/embedded RUN=Scan_
	$(REQUIRE_TESTS) sh -ec "$(if $(MAIN_PACKAGES),$(GO) test $(INTEGRATION) $(MAIN_PACKAGES);) \
		$(if $(filter ./... ./test/embedded,$(PACKAGES)),$(GO) -C test/embedded test $(INTEGRATION) .)"

.PHONY: test-race
test-race: ## Run the most concurrent packages under the race detector.
## Use RACE=./... for all packages. Requires a C compiler.
	$(REQUIRE_TESTS) scripts/go-race.sh test -tags invariants,integration -timeout 30m $(RACE)
	$(REQUIRE_TESTS) scripts/go-race.sh test -tags invariants,integration ./internal/app -run 'TestFailover_|TestRouter_ServesARealCluster|TestPipeline_|TestStream_|TestBundle_'
	$(REQUIRE_TESTS) scripts/go-race.sh -C test/embedded test -tags invariants,integration -run LargeValues
	$(REQUIRE_TESTS) scripts/go-race.sh test -tags invariants,integration -run 'Writers|Copies|Remaining|Concurren' ./internal/storage/store

# Setting GOMAXPROCS through -exec keeps it from reaching the compiler.
.PHONY: test-race-core
test-race-core: ## Run the engine, the partitions, the table, the log and the scripts under the race
## detector with 16 CPUs, as .ci/run does. Requires a C compiler.
	$(REQUIRE_TESTS) scripts/go-race.sh test -exec 'env GOMAXPROCS=16' -tags integration -timeout 30m $(RACE_CORE)

.PHONY: check
check: export LINT = all
check: lint test-race test-race-core ## Run lint, the race detector, the tests with assertions, the other modules' tests
## and 200 simulated clusters, all with fixed seeds, and cross-compile
## for macOS and Windows. Run it in addition to test-integration.
	GOOS=darwin GOARCH=arm64 $(GO) build ./...
	GOOS=windows GOARCH=amd64 $(GO) build ./...
	$(TEST) -tags invariants,long ./internal/storage/... ./internal/cluster/... ./internal/node
	$(MAKE) test-many-cpus
	$(GO) -C bench test -count=1 ./...
	$(GO) -C examples/opentelemetry test ./...
	$(TEST) -tags simulator ./sim/seeded ./sim/runner ./lab/...
	$(MAKE) sim SEEDS=200 WORKERS=2 ARGS="-tags invariants -from 1"

# With 16 CPUs, a server runs twelve event loops and uses larger pools. -count=1 is needed because the
# test cache ignores GOMAXPROCS, and -p 2 limits the number of parallel test processes.
.PHONY: test-many-cpus
test-many-cpus: ## Check that the results of some integration tests do not depend on the number of CPUs.
	GOMAXPROCS=16 $(TEST) -tags integration -count=1 -p 2 ./internal/server ./internal/engine ./vegadbtest
	GOMAXPROCS=16 $(call TEST_IN,embedded) -tags integration -count=1 -run 'BLPop_|ClientKill_|ClientPause_|ClientTracking_|TestExec_|GoRedis_|TestMulti_|TestPipeline_|TestPublish_|TestScan_|TestSubscriber_|TestWatch_|XRead_'

.PHONY: check-all
# TIMED_TEST runs separately because it counts write attempts, and on a busy machine a very large
# write is retried several times.
check-all: TIMED_TEST := ManyKeys_DelayNoWrite
check-all: export RAPID_SEED := $(or $(RAPID_SEED),$(shell date +%s))
check-all: check test-limits test-packaging test-container test-browser test-encodings ## Run the pre-release checks with fresh seeds: check,
## test-limits, test-packaging, test-container, test-browser, test-encodings, the long tests and the exercises.
	$(TEST) -count=1 -timeout 1h -tags long ./...
	$(call TEST_IN,embedded) -count=1 -timeout 1h -tags long -skip '$(TIMED_TEST)'
	$(call TEST_IN,embedded) -count=1 -timeout 1h -tags long -run '$(TIMED_TEST)'
	$(GO) run ./sim/mutants/run $$(grep -oh 'mutants/run -v [a-z-]*' docs/tour.md lab/lessons/*.md | cut -d' ' -f3 | sort -u)
	$(MAKE) sim SEEDS=200 WORKERS=2 ARGS="-tags invariants"

##@ Simulation and fuzzing

.PHONY: sim
sim: ## Simulate SEEDS clusters, or simulate new clusters for TIME, in WORKERS
## processes. A failure prints the command that replays it.
	$(GO) run ./sim $(if $(SEEDS),-seeds $(SEEDS),-time $(TIME)) $(if $(WORKERS),-workers $(WORKERS)) $(ARGS)

# sim-scale is omitted from the help because it takes minutes and uses up to 14 GiB of memory.
# See docs/scaling.md.
.PHONY: sim-scale
sim-scale:
	$(TEST) -count=1 -timeout 0 -v -tags simulator,scale -run '^TestScale_' ./sim/runner

.PHONY: mutants
mutants: ## Inject each known bug and check that its test fails.
## Examples: ARGS="-v NAME", ARGS="-seeds 50", ARGS="-update-docs"
	$(GO) run ./sim/mutants/run $(ARGS)

.PHONY: fuzz
fuzz: ## Run every fuzz target for TIME (default 30s).
	./scripts/fuzz.sh $(TIME)

##@ System tests

.PHONY: test-cluster
test-cluster: ## Test real servers under crashes, network partitions and disk faults.
## Each test runs for TIME. Requires Linux, root and iproute2.
## Examples: RUN=Undo_ TIME=2m SEED=1, RUN=Replicas_ ARGS="-scripts 100000"
	@for tool in ip mkfs.ext4 fsfreeze; do command -v $$tool >/dev/null || { echo "test-cluster needs $$tool (packages iproute2, e2fsprogs, util-linux)"; exit 1; }; done
	VEGADB_TEST_REQUIRE=1 $(REQUIRE_TESTS) sh -c "\
		$(GO) test -tags integration -count=1 -timeout 0 -v ./internal/testkit/clustertest ./test/processes -run '$(RUN)' && \
		$(GO) test -tags long -count=1 -timeout 0 -v -p 1 -parallel 1 ./test/faults -lasting $(TIME) -seed $(SEED) -run '$(RUN)' $(ARGS)"

.PHONY: test-limits
test-limits: ## Reach and exceed the limits in docs/limits.md, including the expensive ones.
	$(TEST) -tags integration -count=1 -timeout 30m ./test/limits -expensive

.PHONY: test-memory
test-memory: ## Fill servers in real cgroups and check that none is OOM-killed.
## Examples: RUN=256MiB/three/hashes/split, ARGS="-sizes 4096"
## Requires Linux and root.
	$(TEST) -tags memory -count=1 -timeout 0 -v ./test/memory -run 'FullContainer_/$(RUN)' $(ARGS)

.PHONY: test-large
test-large: ## Restart, pause, replace, grow and back up three 3 GiB nodes under load.
## Example: ARGS="-container 512"
## Requires Linux, root, 18 GiB of memory and 60 GiB of disk space.
	$(TEST) -tags memory -count=1 -timeout 0 -v ./test/memory -run Large_ -step-timeout 30m $(ARGS)

.PHONY: test-upgrade
test-upgrade: ## Test a rolling upgrade from commit FROM, first with crashes, new commands
## and a rollback, and then by following docs/upgrade.md.
## With BEGIN, the second cluster begins at that earlier commit and is upgraded twice.
## Example: FROM=b9542ca9f BEGIN=c19f1b398. Requires Linux, root and iproute2.
	@dir="$$(mktemp -d)"; trap 'rm -rf "$$dir"' EXIT; \
	build() { mkdir "$$dir/$$1" && git archive --output "$$dir/source.tar" "$$2" && tar -xf "$$dir/source.tar" -C "$$dir/$$1" && \
		CGO_ENABLED=0 $(GO) -C "$$dir/$$1" build -pgo=off -o . ./cmd/vega-server ./cmd/vega-client ./cmd/vega-router; }; \
	build older $(FROM) && $(if $(BEGIN),build first $(BEGIN) &&) \
	$(TEST) -tags long -count=1 -timeout 30m -v ./test/faults -run RollingUpgrade -older "$$dir/older/vega-server" -seed $(SEED) && \
	$(call TEST_IN,operations) -tags operations,upgrade -count=1 -timeout 30m -v -run Upgrade_ -older "$$dir/older" \
		$(if $(BEGIN),-first "$$dir/first")

.PHONY: record-formats
record-formats: ## Record the files in test/formats with the binaries of commit RELEASE.
## FROM is the release before it. Example: RELEASE=b9542ca9f FROM=c19f1b398 RUN=Node
	@test -n "$(RELEASE)" || { echo "set RELEASE to the tag or commit of a release"; exit 1; }
	@dir="$$(mktemp -d)"; trap 'rm -rf "$$dir"' EXIT; \
	build() { mkdir "$$dir/$$1" && git archive --output "$$dir/source.tar" $$2 && tar -xf "$$dir/source.tar" -C "$$dir/$$1" && \
		CGO_ENABLED=0 $(GO) -C "$$dir/$$1" build -trimpath -pgo=off -o . ./cmd/vega-server ./cmd/vega-client; }; \
	build release $(RELEASE) && build previous $(FROM) && \
	$(TEST) -tags integration,record -count=1 -v ./test/formats -run '^TestRecord_$(RUN)' -binaries "$$dir/release" -previous "$$dir/previous"

.PHONY: chromium
chromium: ## Install Chromium if no browser is installed. Requires Debian and root.
	@command -v chromium >/dev/null || command -v google-chrome >/dev/null || { apt-get update -q && DEBIAN_FRONTEND=noninteractive apt-get install -q -y --no-install-recommends chromium; }

.PHONY: test-browser
test-browser: chromium ## Test the console and every laboratory experiment in Chromium.
	$(GO) -C test/browser test -count=1 -timeout 30m ./...

.PHONY: test-packaging
test-packaging: lint-chart ## Test the release files, the alerts in a real Prometheus, every command in
## the operations guides, and the Kubernetes pods.
## Requires Debian, root, iproute2 and micromamba.
	$(TEST) -count=1 -timeout 30m -tags release ./test/release
	@command -v prometheus >/dev/null || { apt-get update -qq && DEBIAN_FRONTEND=noninteractive apt-get install -y -qq prometheus; }
	cd packaging/monitoring && promtool check config --syntax-only prometheus.yml && promtool test rules vegadb-rules-test.yml
	$(TEST) -count=1 -tags prometheus ./packaging/monitoring
	$(call TEST_IN,operations) -count=1 -timeout 30m -tags operations
	$(GO) -C test/kubernetes test -count=1 -timeout 30m ./...

.PHONY: test-platforms
test-platforms: ## Test the deb package in a virtual machine, and the server on other file
## systems, processors and operating systems. Example: RUN=Package_
## Requires Debian, root and micromamba, and installs everything else.
	FROM=$(FROM) $(TEST) -count=1 -timeout 0 -tags platforms -v ./test/platforms -run '$(RUN)' $(ARGS)

.PHONY: test-kubernetes
test-kubernetes: $(KUBE_TOOLS)/bin/helm ## Test the Helm chart under a verified workload, in new namespaces of a
## Kubernetes cluster with three machines. Requires micromamba.
## Example: CONTEXT=kind-kind IMAGE=vegadb:test
	PATH="$(KUBE_TOOLS)/bin:$$PATH" FROM=$(FROM) test/kubernetes/run.sh
	PATH="$(KUBE_TOOLS)/bin:$$PATH" test/kubernetes/aliases.sh

$(COMPOSE)/bin/docker-compose:
	micromamba create -y -q -p $(COMPOSE) -c conda-forge docker-compose

.PHONY: test-container
test-container: $(REDIS)/bin/redis-server image-$(ENGINE) ## Build the container image, start it the way 13 public projects start Redis,
## and run the switching guide and the Compose files. Example: ENGINE=docker RUN=Compose_
## Requires root and micromamba, and Debian for the default ENGINE=podman.
	$(call TEST_IN,container) -count=1 -timeout 30m -tags container $(ARGS) -v -run '$(RUN)' -redis $(REDIS)/bin/redis-server \
		$(if $(filter podman,$(ENGINE)),-engine $(CONTAINERS)/podman -compose $(COMPOSE)/bin/docker-compose)

.PHONY: image-podman image-docker
image-podman: $(COMPOSE)/bin/docker-compose
	test/container/build.sh $(CONTAINERS)

image-docker:
	docker build -t vegadb .

.PHONY: test-s3
test-s3: $(SEAWEED)/bin/weed ## Test backups and the archive against SeaweedFS, with dropped connections
## and corrupt objects. Installs SeaweedFS in SEAWEED with micromamba.
	WEED=$(SEAWEED)/bin/weed $(TEST) -count=1 -tags seaweedfs -v ./internal/recovery/backup/s3

.PHONY: endurance
endurance: $(if $(SERVER),,build) ## Run six nearly full nodes and two routers under load for an hour, with
## outages of a minute and sick nodes. Check for data loss, resource leaks, features that do not
## recover, and sick nodes that keep leading.
## Requires Linux, root and loop devices. Uses the vega-router that is next to the server.
## Examples: SERVER=path/to/vega-server, ARGS="--for 10m --rate 50", ARGS="--for 10m --only-sick"
	$(GO) -C bench run ./cmd/endurance --server $(abspath $(or $(SERVER),vega-server)) $(ARGS)

##@ Redis compatibility tests

# The differential tests compare VegaDB with these Redis servers. Redis 7.2 is needed because the
# script results were recorded with that version.
$(REDIS)/bin/redis-server:
	micromamba create -y -q -p $(REDIS) -c conda-forge redis-server=8.8

$(REDIS_7)/bin/redis-server:
	micromamba create -y -q -p $(REDIS_7) -c conda-forge redis-server=7.2

.PHONY: test-redis
test-redis: $(REDIS)/bin/redis-server $(REDIS_7)/bin/redis-server ## Compare VegaDB with Redis on CHECKS generated command sequences and scripts.
## Use NODES=3 to test a cluster. Requires micromamba.
## Examples: SEED=1234 CHECKS=1, RUN=Commands_
	$(REQUIRE_TESTS) sh -c "\
		REDIS_SERVER=$(REDIS)/bin/redis-server $(GO) -C test/differential test -count=1 -timeout 0 -tags redis -v -sequences $(CHECKS) -seed $(SEED) -nodes $(NODES) -run '$(RUN)' && \
		REDIS_SERVER=$(REDIS_7)/bin/redis-server $(GO) test -count=1 -timeout 0 -tags redis ./internal/script -rapid.checks $(CHECKS) -nodes $(NODES) -run '$(RUN)'"

.PHONY: test-lua
test-lua: $(REDIS)/bin/redis-server ## Compare the Lua compiler with Redis 8.8 on scripts that push every construct
## past its limits, and on CHECKS generated programs. Requires micromamba. Example: SEED=1234
	REDIS_SERVER=$(REDIS)/bin/redis-server $(TEST) -count=1 -timeout 0 -tags redis ./internal/script \
		-rapid.checks $(CHECKS) -rapid.seed $(SEED) -run 'TestShapes_MatchRedis|TestStatements_MatchRedis'

$(OLD_SERVERS)/node:
	npm install --silent --no-audit --no-fund --prefix $@ ioredis@6.2.0

$(SEAWEED)/bin/weed:
	micromamba create -y -q -p $(SEAWEED) -c conda-forge seaweedfs=4.18

.PHONY: test-migrate
test-migrate: $(OLD_SERVERS)/node ## Exchange KEYS keys with the Redis and Valkey servers in OLD, replicate from
## them over failing connections, and then replace them.
## Options: CHECKS, SEED. Requires micromamba and npm.
	for s in $(OLD); do test -d $(OLD_SERVERS)/$$s || micromamba create -y -q -p $(OLD_SERVERS)/$$s -c conda-forge $$s || exit 1; done
	MIGRATE_SERVERS=$$(for s in $(OLD); do printf %s: $(OLD_SERVERS)/$$s/bin/$${s%%=*}; done) \
	MIGRATE_NODE_MODULES=$(OLD_SERVERS)/node/node_modules $(call TEST_IN,differential) -count=1 -timeout 0 -tags redis -v \
		-run '$(MIGRATE_TESTS)' -sequences $(CHECKS) -seed $(SEED) -keys $(KEYS) $(ARGS)

.PHONY: test-encodings
test-encodings: ## Move values at every encoding boundary to and from Redis 6.2 and the servers in OLD.
## Requires micromamba and npm.
	$(MAKE) test-migrate OLD="redis-server=6.2 $(OLD)" MIGRATE_TESTS=Boundaries_

.PHONY: test-valkey
test-valkey: ## Run Valkey's test suite, which scripts/valkey-suite.sh installs in VALKEY.
## Use NODES=3 to test a cluster with 12 partitions.
## Examples: FILES="type/hash type/zset", ONLY=name
## Requires Debian, micromamba and tclsh.
	@command -v tclsh >/dev/null || { apt-get update -qq && DEBIAN_FRONTEND=noninteractive apt-get install -y -qq tcl; }
	scripts/valkey-suite.sh $(VALKEY)
	VALKEY_SUITE=$(VALKEY) $(TEST) -count=1 -timeout 0 -tags valkey -v ./test/valkey -files '$(FILES)' -only '$(ONLY)' -nodes $(NODES)

.PHONY: test-goredis
test-goredis: ## Run the go-redis test suite against a single node and a cluster.
## Examples: AT=node, AT=cluster, ONLY=name
	$(TEST) -count=1 -timeout 0 -tags goredis -v ./test/goredis -at '$(AT)' -only '$(ONLY)' $(ARGS)

.PHONY: programs
programs: ## Run real Redis applications against a single node, a cluster, and a node
## that is growing into a cluster. Requires Debian, micromamba and cc.
## Use ARGS="bullmq celery-tasks" to select applications, or
## ARGS="--addr HOST:PORT" to run them against a Redis server.
	./test/programs/install.sh $(PROGRAMS)
	CGO_ENABLED=0 $(GO) build -trimpath -o $(PROGRAMS)/vega-server ./cmd/server
	CGO_ENABLED=0 $(GO) build -trimpath -o $(PROGRAMS)/vega-router ./cmd/router
	$(GO) -C test/programs run . --tools $(PROGRAMS) --partitions 12 $(ARGS)
	$(if $(ARGS),,$(GO) -C test/programs test -count=1 -v . -tools $(PROGRAMS))
	$(if $(ARGS),,$(MAKE) test-goredis ONLY=RediSearch)
	$(if $(ARGS),,$(MAKE) programs-backlog)
	$(if $(ARGS),,$(MAKE) programs-sentinel)
	$(if $(ARGS),,$(MAKE) programs-outage)

.PHONY: programs-outage
programs-outage: ## Check that subscribers and a rate limiter recover from a long outage.
	$(MAKE) programs ARGS="--outage 90s $(ARGS)"

.PHONY: programs-sentinel
programs-sentinel: ## Write through six libraries' Sentinel clients during leader transfers,
## a graceful shutdown, a crash and a process freeze.
	$(MAKE) programs ARGS="--sentinel $(ARGS)"

.PHONY: programs-backlog
programs-backlog: $(REDIS)/bin/redis-server ## Run the bulk operations of five job queues, with 200,000 jobs each, against
## Redis, a single node and three nodes. Example: ARGS="--backlog 5000 rq"
	$(MAKE) programs ARGS="--redis $(REDIS)/bin/redis-server --backlog 200000 --limit 20m $(ARGS)"

.PHONY: programs-failover
programs-failover: $(REDIS)/bin/redis-server ## Count the accepted jobs that asynq, bullmq and sidekiq lose on VegaDB and
## on Redis while nodes are killed. ARGS="--failover 10m router" runs one
## setup for longer: router, spared, nodes, redis or redis-calm.
	./test/programs/install.sh $(PROGRAMS)
	CGO_ENABLED=0 $(GO) build -trimpath -o $(PROGRAMS)/vega-server ./cmd/server
	CGO_ENABLED=0 $(GO) build -trimpath -o $(PROGRAMS)/vega-router ./cmd/router
	$(GO) -C test/programs run . --tools $(PROGRAMS) --partitions 12 --redis $(REDIS)/bin/redis-server --failover 1m $(ARGS)

##@ Benchmarks

.PHONY: bench-peers
bench-peers: $(if $(SERVER),,build) ## Benchmark VegaDB against Redis, Valkey and etcd.
## Examples: ROWS=guide ROUNDS=5, ARGS=--quick, ARGS=--update-docs,
## SERVER=path/to/vega-server, ARGS="--against FILE"
	$(GO) -C bench run ./cmd/compare --rows '$(ROWS)' --rounds $(ROUNDS) --libraries $(PROGRAMS) \
		--server $(abspath $(or $(SERVER),vega-server)) $(ARGS)

# Neither build uses a profile, because an outdated profile would put the working tree at a
# disadvantage.
.PHONY: bench-regression
bench-regression: ## Compare the CPU time of the working tree with that of the last release, or
## of commit FROM, on 15 core workloads (ten minutes). Fails if one has
## regressed. Example: FROM=main ARGS="--only GET"
	@dir="$$(mktemp -d)"; trap 'rm -rf "$$dir"' EXIT; \
	git archive --output "$$dir/source.tar" $(FROM) && tar -xf "$$dir/source.tar" -C "$$dir" && \
	CGO_ENABLED=0 $(GO) -C "$$dir" build -trimpath -o before ./cmd/server && \
	CGO_ENABLED=0 $(GO) build -trimpath -o "$$dir/after" ./cmd/server && \
	$(GO) -C bench run ./cmd/compare --regression --server "$$dir/after" --against "$$dir/before" \
		--rounds 4 --each 1.5s $(ARGS)

.PHONY: bench-cluster
bench-cluster: ## Run only the three-node benchmarks of bench-peers.
	$(MAKE) bench-peers ROWS=quorum-writes,linearizable-reads,limiter,queue,blocked-workers,pipelined-writes,pipelined-reads,follower

.PHONY: bench-cores
bench-cores: ## Measure how one node scales with this machine's cores, beside Redis and Valkey
## with I/O threads.
	$(MAKE) bench-peers ROWS='cores-*'

.PHONY: bench-guide
bench-guide: ## Regenerate the results and charts in docs/performance.md and the README.
## Takes about 75 minutes.
## To measure it in parts: SERVER=path/to/vega-server ROWS='guide-memory-*'
	$(MAKE) bench-peers ROWS='$(if $(filter all,$(ROWS)),guide,$(ROWS))' ARGS="--update-docs $(ARGS)"

.PHONY: bench-sweep
bench-sweep: ## Compare every command family with Redis at several sizes, and list the
## worst ratios first (four minutes).
## ARGS=--promise instead checks that VegaDB finishes the requests that Redis
## finishes in a second (many hours; add --quick for a shorter check).
## Examples: ARGS="--only ZADD", ARGS=--update-docs, ARGS="--promise --budget 50ms"
	$(MAKE) bench-peers ROWS=sweep
