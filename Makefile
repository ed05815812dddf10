# VegaDB's tasks. `make` alone lists them; every target's one-line help is the text after `##`.

GO          ?= go
STATICCHECK ?= honnef.co/go/tools/cmd/staticcheck@v0.8.2
GOVULNCHECK ?= golang.org/x/vuln/cmd/govulncheck@v1.11.0
# Empty if files differ from the commit: a program then names itself by its checksum.
COMMIT      := $(shell test -z "$$(git status --porcelain 2>/dev/null)" && git rev-parse --short=12 HEAD 2>/dev/null)
STAMP       ?= -X github.com/prakashpandey/vegadb/internal/base/version.commit=$(COMMIT)
PGO         ?= packaging/vega-server.pgo
TIME        ?= 30s
FROM        ?= 49169590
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
SEAWEED     ?= $(CURDIR)/dist/seaweedfs
VALKEY      ?= $(CURDIR)/dist/valkey
CONTAINERS  ?= $(CURDIR)/dist/containers
COMPOSE     ?= $(CURDIR)/dist/compose
PROGRAMS    ?= $(CURDIR)/dist/programs
KUBE_TOOLS  ?= $(CURDIR)/dist/kube-tools
ACTIONLINT  ?= $(CURDIR)/dist/actionlint

# go test succeeds if it finds no test. These commands fail then.
REQUIRE_TESTS = scripts/require-tests.sh
TEST          = $(REQUIRE_TESTS) $(GO) test

INSTALLED  = $(DESTDIR)$(PREFIX)
MONITORING = $(addprefix packaging/monitoring/,prometheus.yml vegadb-rules.yml grafana-dashboard.json)

# Packages with goroutines that share memory; the race detector is slow, so it runs where it can find something.
RACE ?= ./client ./internal/engine ./internal/server ./internal/server/session ./internal/server/netloop ./internal/server/console ./internal/server/pubsub ./internal/storage/wal ./internal/cluster/transport \
       ./internal/base/buffers ./internal/base/timerslack ./internal/base/vfs ./internal/node/recorder

# Packages with files that only the simulator compiles. Without its build tag, most of package world would count as unused.
SIMULATED = ./sim/... ./lab/... ./internal/cluster/raftgroup ./internal/cluster/statemachine

.DEFAULT_GOAL := help

.PHONY: help
help: ## list the targets
	@awk 'BEGIN {FS = ":.*## "} /^[a-z0-9-]+:.*## / {printf "  %-18s %s\n", $$1, $$2}' $(MAKEFILE_LIST)

.PHONY: build
build: ## build vega-server, vega-client and vega-router into the current directory
	CGO_ENABLED=0 $(GO) build -trimpath -ldflags "$(STAMP)" -pgo $(PGO) -o vega-server ./cmd/server
	CGO_ENABLED=0 $(GO) build -trimpath -ldflags "$(STAMP)" -o vega-client ./cmd/client
	CGO_ENABLED=0 $(GO) build -trimpath -ldflags "$(STAMP)" -o vega-router ./cmd/router

# It does not depend on build, because root often has no Go.
.PHONY: install
install: ## after build: copy the programs, systemd units and examples to PREFIX (/usr/local), below DESTDIR if that is set
	@test -f vega-server -a -f vega-client -a -f vega-router || { echo "run make build first"; exit 1; }
	install -d "$(INSTALLED)/bin" "$(INSTALLED)/lib/systemd/system" "$(INSTALLED)/share/doc/vegadb/monitoring"
	install -m 755 vega-server vega-client vega-router "$(INSTALLED)/bin"
	install -m 644 packaging/*.service packaging/*.timer "$(INSTALLED)/lib/systemd/system"
	install -m 644 packaging/*.conf packaging/*.toml packaging/users.acl "$(INSTALLED)/share/doc/vegadb"
	install -m 644 $(MONITORING) "$(INSTALLED)/share/doc/vegadb/monitoring"

# Without the simulator's build tag, most of package world would count as unused. Target lint checks it.
.PHONY: staticcheck
staticcheck: ## staticcheck on the main module and its tests
	$(GO) run $(STATICCHECK) -tags long $$($(GO) list ./... | grep -v '/sim/world$$')

.PHONY: lint
lint: ## gofmt, vet, staticcheck, and a build for other systems
	./scripts/format.sh
	$(GO) vet ./...
	$(GO) vet -tags invariants,mutants,long,memory,seaweedfs,scale ./...
	$(GO) vet -tags faketime,mutants $(SIMULATED)
	$(GO) -C bench vet ./...
	$(GO) -C examples/opentelemetry vet ./...
	$(MAKE) staticcheck
	$(GO) run $(STATICCHECK) -tags faketime,mutants,long $(SIMULATED)
	cd bench && $(GO) run $(STATICCHECK) ./...
	GOOS=darwin GOARCH=arm64 $(GO) build ./...
	GOOS=windows GOARCH=amd64 $(GO) build ./...

$(ACTIONLINT)/bin/actionlint:
	micromamba create -y -q -p $(ACTIONLINT) -c conda-forge actionlint=1.7.12 shellcheck

.PHONY: lint-workflows
lint-workflows: $(ACTIONLINT)/bin/actionlint ## actionlint on the GitHub workflows (micromamba)
	PATH="$(ACTIONLINT)/bin:$$PATH" actionlint

$(KUBE_TOOLS)/bin/helm:
	micromamba create -y -q -p $(KUBE_TOOLS) -c conda-forge kubernetes-helm=4.2.0 kubernetes-client=1.34

.PHONY: manifests
manifests: $(KUBE_TOOLS)/bin/helm ## generate packaging/kubernetes from the Helm chart (micromamba)
	PATH="$(KUBE_TOOLS)/bin:$$PATH" scripts/manifests.sh packaging/kubernetes

.PHONY: lint-chart
lint-chart: $(KUBE_TOOLS)/bin/helm ## render the Helm chart with good and bad values, and check that packaging/kubernetes is current (micromamba)
	PATH="$(KUBE_TOOLS)/bin:$$PATH" test/kubernetes/lint.sh

.PHONY: vulncheck
vulncheck: ## known vulnerabilities in Go and the dependencies (downloads Go's vulnerability database)
	$(GO) run $(GOVULNCHECK) ./...

.PHONY: test-integration
test-integration: ## go test ./... and the tests of whole servers and programs (PACKAGES=./test/embedded RUN=Scan_)
	$(TEST) -tags integration $(if $(filter-out .,$(RUN)),-run '$(RUN)') $(ARGS) $(PACKAGES)

.PHONY: check
check: lint test-race ## beside test-integration: lint, the race detector, assertions, the other modules, the simulator with 200 clusters; all with fixed seeds
	$(TEST) -tags invariants,long ./internal/storage/... ./internal/cluster/... ./internal/node
	$(GO) -C bench test -count=1 ./...
	$(GO) -C examples/opentelemetry test ./...
	$(TEST) -tags simulator ./sim/seeded ./sim/runner ./lab/...
	$(MAKE) sim SEEDS=200 WORKERS=2 ARGS="-tags invariants -from 1"

.PHONY: check-all
# This test runs alone. On a busy machine a very large write is attempted several times, which it would count.
check-all: TIMED_TEST := ManyKeys_DelayNoWrite
check-all: export RAPID_SEED := $(or $(RAPID_SEED),$(shell date +%s))
check-all: check test-packaging test-container test-browser ## before a release: check, packaging, the container image, browsers, the long form of the tests and the exercises, with fresh seeds
	$(TEST) -count=1 -timeout 1h -tags long -skip '$(TIMED_TEST)' ./...
	$(TEST) -count=1 -timeout 1h -tags long -run '$(TIMED_TEST)' ./test/embedded
	$(GO) run ./sim/mutants/run $$(grep -oh 'mutants/run -v [a-z-]*' docs/tour.md lab/lessons/*.md | cut -d' ' -f3 | sort -u)
	$(MAKE) sim SEEDS=200 WORKERS=2 ARGS="-tags invariants"

.PHONY: test-race
test-race: ## the packages with most concurrency under the race detector (needs a C compiler; RACE=./... for all)
	CGO_ENABLED=1 $(TEST) -race -tags invariants,integration -timeout 30m $(RACE)
	CGO_ENABLED=1 $(TEST) -race -tags invariants,integration -run LargeValues ./test/embedded
	CGO_ENABLED=1 $(TEST) -race -tags invariants,integration -run 'Writers|Copies|Remaining|AtOnce' ./internal/storage/store

.PHONY: test-cluster
test-cluster: ## built servers under kills, cut networks and bad disks, TIME for each test (RUN=Undo_ TIME=2m SEED=1; RUN=Replicas_ ARGS="-scripts 100000"); Linux, root, iproute2
	@for tool in ip mkfs.ext4 fsfreeze; do command -v $$tool >/dev/null || { echo "test-cluster needs $$tool (packages iproute2, e2fsprogs, util-linux)"; exit 1; }; done
	VEGADB_TEST_REQUIRE=1 $(REQUIRE_TESTS) sh -c "\
		$(GO) test -tags integration -count=1 -timeout 0 -v ./internal/testkit/clustertest ./test/processes -run '$(RUN)' && \
		$(GO) test -tags long -count=1 -timeout 0 -v -p 1 -parallel 1 ./test/faults -lasting $(TIME) -seed $(SEED) -run '$(RUN)' $(ARGS)"

.PHONY: test-memory
test-memory: ## full servers in real cgroups: is any killed? (RUN=256MiB/three/hashes/split; ARGS="-sizes 4096"; Linux, root)
	$(TEST) -tags memory -count=1 -timeout 0 -v ./test/memory -run 'FullContainer_/$(RUN)' $(ARGS)

.PHONY: test-large
test-large: ## three nodes with 3 GiB each under load: restarts, a pause, a replacement, growth and a backup (ARGS="-container 512"; Linux, root, 18 GiB of memory, 60 GiB of disk)
	$(TEST) -tags memory -count=1 -timeout 0 -v ./test/memory -run Large_ -step-timeout 30m $(ARGS)

.PHONY: test-upgrade
test-upgrade: ## a rolling upgrade from the build of another commit: with kills, new commands and a rollback, then as docs/upgrade.md describes it (FROM=49169590; Linux, root, iproute2)
	@dir="$$(mktemp -d)"; trap 'rm -rf "$$dir"' EXIT; \
	git archive --output "$$dir/source.tar" $(FROM) && tar -xf "$$dir/source.tar" -C "$$dir" && \
	(cd "$$dir" && CGO_ENABLED=0 $(GO) build -o . ./cmd/vega-server ./cmd/vega-client ./cmd/vega-router) && \
	$(TEST) -tags long -count=1 -timeout 30m -v ./test/faults -run RollingUpgrade -older "$$dir/vega-server" -seed $(SEED) && \
	$(TEST) -tags operations,upgrade -count=1 -timeout 30m -v ./test/operations -run Upgrade_ -older "$$dir"

.PHONY: test-browser
test-browser: ## the console and the laboratory in Chromium, every experiment to its verdict; it installs Chromium on Debian (root) if there is none
	@command -v chromium >/dev/null || command -v google-chrome >/dev/null || { apt-get update -q && apt-get install -q -y --no-install-recommends chromium; }
	$(GO) -C test/browser vet ./...
	$(GO) -C test/browser test -count=1 -timeout 30m ./...

.PHONY: test-packaging
test-packaging: lint-chart ## the release, the alerts in a real Prometheus, every command of the operations guides, and the pods for Kubernetes (Debian, root, iproute2, micromamba)
	$(GO) vet -tags release ./test/release
	$(TEST) -count=1 -timeout 30m -tags release ./test/release
	@command -v prometheus >/dev/null || { apt-get update -qq && DEBIAN_FRONTEND=noninteractive apt-get install -y -qq prometheus; }
	cd packaging/monitoring && promtool check config --syntax-only prometheus.yml && promtool test rules vegadb-rules-test.yml
	$(TEST) -count=1 -tags prometheus ./packaging/monitoring
	$(GO) vet -tags operations ./test/operations
	$(TEST) -count=1 -timeout 30m -tags operations ./test/operations
	$(GO) -C test/kubernetes vet ./...
	$(GO) -C test/kubernetes test -count=1 -timeout 30m ./...

.PHONY: test-kubernetes
test-kubernetes: $(KUBE_TOOLS)/bin/helm ## the Helm chart under a checked load, in new namespaces of a cluster with three machines (CONTEXT=kind-kind IMAGE=vegadb:test; micromamba)
	PATH="$(KUBE_TOOLS)/bin:$$PATH" FROM=$(FROM) test/kubernetes/run.sh
	PATH="$(KUBE_TOOLS)/bin:$$PATH" FROM=$(FROM) test/kubernetes/aliases.sh

# Real servers to compare with. The recorded scripts are those of Redis 7.2.
$(REDIS)/bin/redis-server:
	micromamba create -y -q -p $(REDIS) -c conda-forge redis-server=8.8

$(REDIS_7)/bin/redis-server:
	micromamba create -y -q -p $(REDIS_7) -c conda-forge redis-server=7.2

.PHONY: test-redis
test-redis: $(REDIS)/bin/redis-server $(REDIS_7)/bin/redis-server ## CHECKS generated commands and scripts in VegaDB and in real servers of Redis (SEED=1234 CHECKS=1; RUN=Commands_; NODES=3: in a cluster; micromamba)
	$(REQUIRE_TESTS) sh -c "\
		REDIS_SERVER=$(REDIS)/bin/redis-server $(GO) test -count=1 -timeout 0 -tags redis -v ./test/differential -sequences $(CHECKS) -seed $(SEED) -nodes $(NODES) -run '$(RUN)' && \
		REDIS_SERVER=$(REDIS_7)/bin/redis-server $(GO) test -count=1 -timeout 0 -tags redis ./internal/script -rapid.checks $(CHECKS) -nodes $(NODES) -run '$(RUN)'"

$(COMPOSE)/bin/docker-compose:
	micromamba create -y -q -p $(COMPOSE) -c conda-forge docker-compose

.PHONY: test-container
test-container: $(REDIS)/bin/redis-server $(COMPOSE)/bin/docker-compose ## build the container image, start it as 13 public projects start Redis, and run the compose files (RUN=Compose_; Debian, root, micromamba)
	test/container/build.sh $(CONTAINERS)
	$(TEST) -count=1 -timeout 30m -tags container -v ./test/container -run '$(RUN)' \
		-podman $(CONTAINERS)/podman -redis $(REDIS)/bin/redis-server -compose $(COMPOSE)/bin/docker-compose

$(OLD_SERVERS)/node:
	npm install --silent --no-audit --no-fund --prefix $@ ioredis@6.2.0

$(SEAWEED)/bin/weed:
	micromamba create -y -q -p $(SEAWEED) -c conda-forge seaweedfs=4.18

.PHONY: test-migrate
test-migrate: $(OLD_SERVERS)/node ## VegaDB exchanges KEYS keys with real servers of Redis and Valkey (OLD), follows them while connections break, and replaces them (CHECKS, SEED; micromamba, npm)
	for s in $(OLD); do test -d $(OLD_SERVERS)/$$s || micromamba create -y -q -p $(OLD_SERVERS)/$$s -c conda-forge $$s || exit 1; done
	MIGRATE_SERVERS=$$(for s in $(OLD); do printf %s: $(OLD_SERVERS)/$$s/bin/$${s%%=*}; done) \
	MIGRATE_NODE_MODULES=$(OLD_SERVERS)/node/node_modules $(TEST) -count=1 -timeout 0 -tags redis -v ./test/differential \
		-run 'Follow|Switch|Files|EveryKeyMoves' -sequences $(CHECKS) -seed $(SEED) -keys $(KEYS) $(ARGS)

.PHONY: test-s3
test-s3: $(SEAWEED)/bin/weed ## backups and an archive in a real SeaweedFS, with cut connections and damaged objects (micromamba installs it in SEAWEED if it is missing)
	WEED=$(SEAWEED)/bin/weed $(TEST) -count=1 -tags seaweedfs -v ./internal/tools/backup/s3

.PHONY: test-valkey
test-valkey: ## Valkey's own tests, which scripts/valkey-suite.sh installs in VALKEY (Debian, micromamba, tclsh; FILES="type/hash type/zset" ONLY=name; NODES=3: a cluster with 12 partitions)
	@command -v tclsh >/dev/null || { apt-get update -qq && DEBIAN_FRONTEND=noninteractive apt-get install -y -qq tcl; }
	scripts/valkey-suite.sh $(VALKEY)
	VALKEY_SUITE=$(VALKEY) $(TEST) -count=1 -timeout 0 -tags valkey -v ./test/valkey -files '$(FILES)' -only '$(ONLY)' -nodes $(NODES)

.PHONY: test-goredis
test-goredis: ## the tests of the library go-redis, on one node and on a cluster (AT=node or cluster; ONLY=name)
	$(TEST) -count=1 -timeout 0 -tags goredis -v ./test/goredis -at '$(AT)' -only '$(ONLY)' $(ARGS)

.PHONY: programs
programs: ## real programs that people run on Redis, on one node, on a cluster, and while one grows into the other (ARGS="bullmq celery-tasks"; ARGS="--addr HOST:PORT": on a Redis; Debian, micromamba, cc)
	./test/programs/install.sh $(PROGRAMS)
	CGO_ENABLED=0 $(GO) build -trimpath -o $(PROGRAMS)/vega-server ./cmd/server
	CGO_ENABLED=0 $(GO) build -trimpath -o $(PROGRAMS)/vega-router ./cmd/router
	$(GO) -C test/programs run . --tools $(PROGRAMS) --partitions 12 $(ARGS)
	$(if $(ARGS),,$(GO) -C test/programs test -count=1 -v . -tools $(PROGRAMS))
	$(if $(ARGS),,$(MAKE) test-goredis ONLY=RediSearch)
	$(if $(ARGS),,$(MAKE) programs-backlog)
	$(if $(ARGS),,$(MAKE) programs-sentinel)

.PHONY: programs-sentinel
programs-sentinel: ## the Sentinel clients of six libraries write during leader transfers, an orderly stop, a kill and a freeze
	$(MAKE) programs ARGS="--sentinel $(ARGS)"

.PHONY: programs-backlog
programs-backlog: $(REDIS)/bin/redis-server ## five job queues with 200,000 jobs each run their bulk operations on Redis, one node and three (ARGS="--backlog 5000 rq")
	$(MAKE) programs ARGS="--redis $(REDIS)/bin/redis-server --backlog 200000 --limit 20m $(ARGS)"

.PHONY: programs-failover
programs-failover: $(REDIS)/bin/redis-server ## asynq, bullmq and sidekiq on VegaDB and on Redis while nodes are killed: which accepted jobs are lost? (ARGS="--failover 10m router": longer, one of router, spared, nodes, redis, redis-calm)
	./test/programs/install.sh $(PROGRAMS)
	CGO_ENABLED=0 $(GO) build -trimpath -o $(PROGRAMS)/vega-server ./cmd/server
	CGO_ENABLED=0 $(GO) build -trimpath -o $(PROGRAMS)/vega-router ./cmd/router
	$(GO) -C test/programs run . --tools $(PROGRAMS) --partitions 12 --redis $(REDIS)/bin/redis-server --failover 1m $(ARGS)

.PHONY: sim
sim: ## simulated clusters: SEEDS of them, or fresh ones for TIME, in WORKERS processes; a failure prints how to replay it
	$(GO) run ./sim $(if $(SEEDS),-seeds $(SEEDS),-time $(TIME)) $(if $(WORKERS),-workers $(WORKERS)) $(ARGS)

# Not in the list, because it takes minutes and up to 14 GiB: see docs/scaling.md.
.PHONY: sim-scale
sim-scale:
	$(TEST) -count=1 -timeout 0 -v -tags simulator,scale -run '^TestScale_' ./sim/runner

.PHONY: mutants
mutants: ## put each known bug into the product, and check that its test fails (ARGS="-v NAME", "-seeds 50" or "-update-docs")
	$(GO) run ./sim/mutants/run $(ARGS)

.PHONY: fuzz
fuzz: ## every fuzz target for TIME each (TIME=30s)
	./scripts/fuzz.sh $(TIME)

.PHONY: bench-peers
bench-peers: build ## measure beside Redis, Valkey and etcd (ROWS=guide ROUNDS=5 ARGS=--quick, --update-docs or "--against FILE"; bench-cluster: the rows of three nodes)
	$(GO) -C bench run ./cmd/compare --rows '$(ROWS)' --rounds $(ROUNDS) --libraries $(PROGRAMS) $(ARGS)

.PHONY: bench-guide
bench-guide: ## measure and draw docs/performance.md and the README's table (needs root, for cgroups)
	$(MAKE) bench-peers ROWS=guide ROUNDS=3 ARGS="--each 1s --update-docs $(ARGS)"

.PHONY: bench-cluster
bench-cluster:
	$(MAKE) bench-peers ROWS=quorum-writes,linearizable-reads,limiter,queue,queue-slow-disk,cluster-jobs,failover,pipelined-writes,pipelined-reads,follower,12-partitions

.PHONY: bench-sweep
bench-sweep: ## every family of commands at several sizes beside Redis, the worst ratio first (four minutes; ARGS="--only ZADD" or --update-docs)
	$(MAKE) bench-peers ROWS=sweep ROUNDS=3

.PHONY: endurance
endurance: $(if $(SERVER),,build) ## an hour of load and faults for three nearly full containers: is anything lost, does anything grow? (SERVER=a built vega-server; ARGS="--for 10m --rate 50"; Linux, root, iproute2)
	$(GO) -C bench run ./cmd/endurance --server $(abspath $(or $(SERVER),vega-server)) $(ARGS)

.PHONY: pgo
pgo: ## record a new CPU profile, with which releases of vega-server are optimized (five minutes)
	@dir="$$(mktemp -d)"; trap 'rm -rf "$$dir"' EXIT; \
	CGO_ENABLED=0 $(GO) build -trimpath -o "$$dir/vega-server" ./cmd/server && \
	$(GO) -C bench run ./cmd/compare --server "$$dir/vega-server" --server-profiles "$$dir" --each 1s --rounds 1 --libraries $(PROGRAMS) \
		--rows resp-p1,resp-p16,native,native-batch,fsync-always,types,scripts,lua,quorum-writes,linearizable-reads,limiter,queue,pipelined-writes,pipelined-reads,follower,guide-cluster && \
	$(GO) -C "$$dir" tool pprof -proto -output $(abspath $(PGO)) vega-server "$$dir"/*.pprof # a relative name keeps the folder out of the profile

.PHONY: release
release: ## all files of a release in dist/release: archives, deb, rpm, Helm chart, SBOM, checksums (ARGS="--snapshot" for any commit; micromamba installs GoReleaser)
	./scripts/release.sh $(ARGS)
