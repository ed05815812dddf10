# VegaDB's tasks. `make` alone lists them; every target's one-line help is the text after `##`.

GO          ?= go
STATICCHECK ?= honnef.co/go/tools/cmd/staticcheck@v0.8.2
RELEASE     := $(shell sed -n 's/^const Release = "\(.*\)".*/\1/p' internal/base/version/version.go)
# Empty if files differ from the commit: a program then names itself by its checksum.
COMMIT      := $(shell test -z "$$(git status --porcelain 2>/dev/null)" && git rev-parse --short=12 HEAD 2>/dev/null)
STAMP       ?= -X github.com/prakashpandey/vegadb/internal/base/version.commit=$(COMMIT)
PGO         ?= packaging/vega-server.pgo
TIME        ?= 30s
FUZZTIME    ?= 1s
# The seeds of sim-short follow from the commit: each commit gets new ones, and a run that has failed in CI fails again at home.
FIRST_SEED  ?= $(shell printf %d000 0x$$(git rev-parse --short=8 HEAD 2>/dev/null | cut -c1-8 | grep . || echo 1))
BENCH       ?= .
FROM        ?= HEAD~1
IMAGE       ?= vegadb:$(RELEASE)-$(or $(COMMIT),modified)
ARGS        ?=
ROWS        ?= all
ROUNDS      ?= 5
SEED        ?= 0
CHECKS      ?= 1000
NODES       ?= 1
SCRIPTS     ?= 100000
REDIS       ?= $(CURDIR)/dist/redis-8.8
REDIS_7     ?= $(CURDIR)/dist/redis-7.2
OLD_SERVERS ?= $(CURDIR)/dist/old-servers
OLD         ?= redis-server=7.2 redis-server=8 valkey-server=9
KEYS        ?= 100000
SEAWEED     ?= $(CURDIR)/dist/seaweedfs
VALKEY      ?= $(CURDIR)/dist/valkey
PROGRAMS    ?= $(CURDIR)/dist/programs

# Packages with goroutines that share memory; the race detector is slow, so it runs where it can find something.
RACE ?= ./client ./internal/server ./internal/server/session ./internal/server/netloop ./internal/server/console ./internal/server/pubsub ./internal/storage/wal ./internal/cluster/transport \
       ./internal/base/vfs ./internal/node/recorder

# Packages with files that only the simulator compiles. Without its build tag, most of package world would count as unused.
SIMULATED = ./internal/verify/world/... ./internal/verify/seeded ./internal/verify/lab/... ./internal/cluster/replica ./internal/cluster/raftloop

.DEFAULT_GOAL := help

.PHONY: help
help: ## list the targets
	@awk 'BEGIN {FS = ":.*## "} /^[a-z-]+:.*## / {printf "  %-16s %s\n", $$1, $$2}' $(MAKEFILE_LIST)

.PHONY: build
build: ## build vega-server, vega-client and vega-router into the current directory
	CGO_ENABLED=0 $(GO) build -trimpath -ldflags "$(STAMP)" -pgo $(PGO) -o vega-server ./cmd/server
	CGO_ENABLED=0 $(GO) build -trimpath -ldflags "$(STAMP)" -o vega-client ./cmd/client
	CGO_ENABLED=0 $(GO) build -trimpath -ldflags "$(STAMP)" -o vega-router ./cmd/router

.PHONY: run
run: ## start a durable node on 127.0.0.1:8342 (ARGS="--fsync everysec" for flags)
	$(GO) run ./cmd/server $(ARGS)

.PHONY: run-cluster
run-cluster: ## start a cluster of three nodes in one process, first on 127.0.0.1:8342, with temporary data (ARGS="--data-dir DIR")
	$(GO) run ./cmd/server --dev 3 $(ARGS)

.PHONY: lab
lab: ## write the laboratory (thirteen experiments in the browser) to dist/lab, for any web server; `go run ./cmd/lab` serves it here
	$(GO) run ./cmd/lab -write dist/lab

.PHONY: learn
learn: ## record the first run of the laboratory's experiments anew, with their pages and pictures in docs/learn (needs Chromium: make test-browser installs it)
	$(GO) -C test/browser run ./learn

.PHONY: test
test: ## the quick form of the tests, which covers every feature
	$(GO) test ./...

.PHONY: test-long
test-long: ## the long form: more seeds, larger data, and clusters of built servers under all faults
	$(GO) test -tags long ./...

.PHONY: check
check: lint test-builds ## lint, assertions, the race detector and 200 simulated clusters

.PHONY: check-all
check-all: test-long check test-release test-monitoring test-operations test-kubernetes test-browser ## before a release: what CI runs, and what it has no time for

.PHONY: lint
lint: fmt-check vet cross staticcheck ## the checks that run no code

.PHONY: test-builds
test-builds: test-invariants test-race test-bench sim-short ## the tests that need a build of their own

.PHONY: fmt-check
fmt-check: ## fail when a file is not gofmt-ed
	@out="$$(gofmt -l $$(git ls-files -co --exclude-standard '*.go'))"; \
	if [ -n "$$out" ]; then echo "not gofmt-ed (run: gofmt -w FILE):"; echo "$$out"; exit 1; fi

.PHONY: vet
vet: ## go vet, of the modules of benchmarks and examples too
	$(GO) vet ./...
	$(GO) vet -tags invariants,mutants,faultfs,long,seaweedfs,scale ./...
	$(GO) vet -tags faketime,mutants $(SIMULATED)
	$(GO) build -tags faultfs -o /dev/null ./cmd/server
	$(GO) -C bench vet ./...
	$(GO) -C examples/opentelemetry vet ./...

.PHONY: cross
cross: ## compile for other systems
	GOOS=darwin GOARCH=arm64 $(GO) build ./...
	GOOS=windows GOARCH=amd64 $(GO) build ./...

.PHONY: staticcheck
staticcheck: ## staticcheck at the pinned version
	$(GO) run $(STATICCHECK) -tags long $$($(GO) list ./... | grep -v '/verify/world$$')
	$(GO) run $(STATICCHECK) -tags faketime,mutants,long $(SIMULATED)
	cd bench && $(GO) run $(STATICCHECK) ./...

.PHONY: test-invariants
test-invariants: ## the packages that make assertions, with assertions compiled in (sim-short has them too)
	$(GO) test -tags invariants,long ./internal/storage/... ./internal/cluster/... ./internal/node

.PHONY: test-race
test-race: ## the packages with most concurrency under the race detector (needs a C compiler; RACE=./... for all)
	$(GO) test -race $(RACE)
	$(GO) test -race -run 'Writers|Copies|WhatStays|AtOnce' ./internal/storage/store

.PHONY: test-memory
test-memory: ## resident memory of a built server against its formula, for every command and script function; Linux
	$(GO) test -tags long -count=1 -timeout 0 -v ./test -run '^TestMemory_' -lasting 1s

.PHONY: test-cluster
test-cluster: ## built servers under kills, cut networks and bad disks, TIME for each test (TIME=30s SEED=1); Linux, root, iproute2
	@for tool in ip mkfs.ext4 fsfreeze; do command -v $$tool >/dev/null || { echo "test-cluster needs $$tool (packages iproute2, e2fsprogs, util-linux)"; exit 1; }; done
	VEGADB_TEST_REQUIRE=1 $(GO) test -count=1 -timeout 0 -v ./internal/verify/clustertest
	VEGADB_TEST_REQUIRE=1 $(GO) test -tags long -count=1 -timeout 0 -v -p 1 -parallel 1 ./test -lasting $(TIME) -seed $(SEED)

.PHONY: test-replicas
test-replicas: ## SCRIPTS random scripts on three nodes under kill -9; the replicas must have the same data at the end (SCRIPTS=100000 SEED=1)
	$(GO) test -tags long -count=1 -timeout 0 -v -run TestReplicas_AreEqualAfterRandomScripts ./test -scripts $(SCRIPTS) -seed $(SEED)

.PHONY: test-monitoring
test-monitoring: ## the alerts and the dashboard of packaging/monitoring in a real Prometheus (installs Debian's package when it is missing)
	@command -v prometheus >/dev/null || { apt-get update -qq && DEBIAN_FRONTEND=noninteractive apt-get install -y -qq prometheus; }
	cd packaging/monitoring && promtool check config prometheus.yml && promtool test rules vegadb-rules-test.yml
	$(GO) test -count=1 -tags prometheus ./packaging/monitoring

# Real servers to compare with, for the next two targets. The recorded scripts are those of Redis 7.2.
$(REDIS)/bin/redis-server:
	micromamba create -y -q -p $(REDIS) -c conda-forge redis-server=8.8

$(REDIS_7)/bin/redis-server:
	micromamba create -y -q -p $(REDIS_7) -c conda-forge redis-server=7.2

.PHONY: test-scripts
test-scripts: $(REDIS_7)/bin/redis-server ## generated scripts in the engine, a node and a real redis-server 7.2, CHECKS of each kind (micromamba installs it in REDIS_7 if it is missing; NODES=3: at a proxy port, with 12 partitions)
	REDIS_SERVER=$(REDIS_7)/bin/redis-server $(GO) test -count=1 -timeout 0 -tags redis ./internal/script -rapid.checks $(CHECKS) -nodes $(NODES)

.PHONY: test-redis
test-redis: $(REDIS)/bin/redis-server ## CHECKS generated sequences of commands in VegaDB and in a real redis-server 8.8 (micromamba installs it in REDIS if it is missing): replies and data (SEED=1234 CHECKS=1 for one of them; NODES=3: at a proxy port, with 12 partitions)
	REDIS_SERVER=$(REDIS)/bin/redis-server $(GO) test -count=1 -timeout 0 -tags redis -v ./internal/verify/differential -sequences $(CHECKS) -seed $(SEED) -nodes $(NODES)

.PHONY: old-servers
old-servers:
	for s in $(OLD); do test -d $(OLD_SERVERS)/$$s || micromamba create -y -q -p $(OLD_SERVERS)/$$s -c conda-forge $$s || exit 1; done

WITH_OLD = MIGRATE_SERVERS=$$(for s in $(OLD); do printf %s: $(OLD_SERVERS)/$$s/bin/$${s%%=*}; done) $(GO) test -count=1 -timeout 0 -tags redis -v ./internal/verify/differential

$(OLD_SERVERS)/node:
	npm install --silent --no-audit --no-fund --prefix $@ ioredis@6.2.0

.PHONY: test-migrate
test-migrate: old-servers $(OLD_SERVERS)/node ## VegaDB exchanges files with real servers of Redis and Valkey (OLD), follows them while connections break and clients write, and replaces them (CHECKS, SEED; micromamba, npm)
	MIGRATE_NODE_MODULES=$(OLD_SERVERS)/node/node_modules $(WITH_OLD) -run 'Follow|Switch|Files' -sequences $(CHECKS) -seed $(SEED)

.PHONY: test-move
test-move: old-servers ## KEYS keys of all types from Redis 8 and Valkey 9 into VegaDB and back, by files; all are compared (KEYS=5000000 OLD=valkey-server=9: 15 GB of memory)
	$(WITH_OLD) -run EveryKeyMoves -keys $(KEYS)

.PHONY: programs
programs: ## real programs that people run on Redis, on one node and on a cluster (ARGS="bullmq celery-tasks"; ARGS="--addr HOST:PORT": on a Redis; Debian, micromamba, cc)
	./test/programs/install.sh $(PROGRAMS)
	CGO_ENABLED=0 $(GO) build -trimpath -o $(PROGRAMS)/vega-server ./cmd/server
	$(GO) -C test/programs run . --tools $(PROGRAMS) --partitions 12 $(ARGS)

.PHONY: programs-failover
programs-failover: $(REDIS)/bin/redis-server ## asynq, bullmq and sidekiq on VegaDB and on Redis while nodes are killed: which accepted jobs are lost? (ARGS="--failover 10m router": longer, one of router, spared, proxy, redis, redis-calm)
	./test/programs/install.sh $(PROGRAMS)
	CGO_ENABLED=0 $(GO) build -trimpath -o $(PROGRAMS)/vega-server ./cmd/server
	CGO_ENABLED=0 $(GO) build -trimpath -o $(PROGRAMS)/vega-router ./cmd/router
	$(GO) -C test/programs run . --tools $(PROGRAMS) --partitions 12 --redis $(REDIS)/bin/redis-server --failover 1m $(ARGS)

.PHONY: programs-growth
programs-growth: ## ioredis, phpredis and bullmq while a cluster with default settings grows to five nodes (ARGS=bullmq: one of them)
	./test/programs/install.sh $(PROGRAMS)
	CGO_ENABLED=0 $(GO) build -trimpath -o $(PROGRAMS)/vega-server ./cmd/server
	$(GO) -C test/programs run . --tools $(PROGRAMS) --growth --rate 5s $(ARGS)

.PHONY: test-valkey
test-valkey: ## Valkey's own tests, which scripts/valkey-suite.sh installs in VALKEY (Debian, micromamba, tclsh; FILES="type/hash type/zset" ONLY=name; NODES=3: at a proxy port, with 12 partitions)
	@command -v tclsh >/dev/null || { apt-get update -qq && DEBIAN_FRONTEND=noninteractive apt-get install -y -qq tcl; }
	scripts/valkey-suite.sh $(VALKEY)
	VALKEY_SUITE=$(VALKEY) $(GO) test -count=1 -timeout 0 -tags valkey -v ./test/valkey -files '$(FILES)' -only '$(ONLY)' -nodes $(NODES)

$(SEAWEED)/bin/weed:
	micromamba create -y -q -p $(SEAWEED) -c conda-forge seaweedfs=4.18

.PHONY: test-s3
test-s3: $(SEAWEED)/bin/weed ## backups and an archive in a real SeaweedFS, with cut connections and damaged objects (micromamba installs it in SEAWEED if it is missing)
	WEED=$(SEAWEED)/bin/weed $(GO) test -count=1 -tags seaweedfs -v ./internal/tools/backup/s3

.PHONY: test-undo
test-undo: ## 100 restore points of built servers under kills and splits, which last for TIME (TIME=2m SEED=1)
	$(GO) test -tags long -count=1 -timeout 0 -v ./test -run '^TestUndo_' -lasting $(TIME) -seed $(SEED)

.PHONY: test-goredis
test-goredis: ## the tests of the library go-redis, at one node and at a proxy port (AT=node or proxy; ONLY=name)
	$(GO) test -count=1 -timeout 0 -tags goredis -v ./test/goredis -at '$(AT)' -only '$(ONLY)' $(ARGS)

.PHONY: test-operations
test-operations: ## every command of docs/operations.md as printed, against a cluster with users and TLS (Linux)
	$(GO) vet -tags operations ./test/operations
	$(GO) test -count=1 -timeout 30m -tags operations ./test/operations

.PHONY: test-exercises
test-exercises: ## each exercise of docs/tour.md and docs/learn that breaks the product must fail its test
	$(GO) test -count=1 -timeout 0 -tags exercises -v ./test/exercises $(ARGS)

.PHONY: test-machines
test-machines: ## the deb package on machines with a real systemd: a secured cluster, backup, upgrade, a dead node (Debian, root; installs podman)
	./test/machines/run.sh

.PHONY: test-kubernetes
test-kubernetes: ## packaging/kubernetes: strict decoding, and its pods as processes in network namespaces; Linux, root, iproute2
	$(GO) -C test/kubernetes vet ./...
	$(GO) -C test/kubernetes test -count=1 -timeout 30m ./...

.PHONY: test-kubelet
test-kubelet: ## packaging/kubernetes on a real Kubernetes with one node, which it starts here: a cluster, backup, rolling update (Debian, root, micromamba)
	./test/machines/kubernetes.sh

.PHONY: test-upgrade
test-upgrade: ## a rolling upgrade from the build of another commit, under load (FROM=HEAD~1; a tag or a commit)
	@dir="$$(mktemp -d)"; trap 'git worktree remove --force "$$dir/source"; rm -rf "$$dir"' EXIT; \
	git worktree add --quiet --detach "$$dir/source" $(FROM) && \
	(cd "$$dir/source" && CGO_ENABLED=0 $(GO) build -o "$$dir/" ./cmd/server ./cmd/router) && \
	$(GO) test -tags long -count=1 -v ./test -run RollingUpgrade -older "$$dir/server" -older-router "$$dir/router" -seed $(SEED)

.PHONY: sim
sim: ## simulated clusters: SEEDS of them, or fresh ones for TIME, in WORKERS processes; a failure prints how to replay it
	$(GO) run ./internal/verify/world/cmd $(if $(SEEDS),-seeds $(SEEDS),-time $(TIME)) $(if $(WORKERS),-workers $(WORKERS)) $(ARGS)

.PHONY: sim-short
sim-short: ## 200 simulated clusters with assertions, as CI does it; each commit has its own seeds
	$(GO) run ./internal/verify/world/cmd -tags invariants -from $(FIRST_SEED) -seeds 200 -workers 2

.PHONY: sim-scale
sim-scale: ## 100 simulated nodes with 1,000 partitions through joins, the loss of a zone and drains, and their idle cost beside that of 10 (minutes, up to 14 GiB)
	$(GO) test -count=1 -timeout 0 -v -tags scale ./internal/verify/world/runner -run '^TestScale_'

.PHONY: soak
soak: ## fresh simulated clusters until one fails, in WORKERS processes
	$(GO) run ./internal/verify/world/cmd -time 8760h $(if $(WORKERS),-workers $(WORKERS))

.PHONY: mutants
mutants: ## known bugs put into the product, one by one: what notices each, and after how many seeds (ARGS="-only NAME" or "-update-docs")
	$(GO) run -tags mutants ./internal/verify/mutants $(ARGS)

.PHONY: test-browser
test-browser: ## the console and the laboratory in Chromium, every experiment to its verdict; it installs Chromium on Debian (root) if there is none
	@command -v chromium >/dev/null || command -v google-chrome >/dev/null || { apt-get update -q && apt-get install -q -y --no-install-recommends chromium; }
	$(GO) -C test/browser vet ./...
	$(GO) -C test/browser test -count=1 -timeout 10m ./...

.PHONY: test-bench
test-bench: ## tests of the modules of benchmarks and examples
	$(GO) -C bench test ./...
	$(GO) -C examples/opentelemetry test ./...

.PHONY: fuzz-short
fuzz-short: ## every fuzz target for a moment (FUZZTIME=1s)
	./scripts/fuzz.sh $(FUZZTIME)

.PHONY: fuzz
fuzz: ## every fuzz target for TIME each (TIME=30s)
	./scripts/fuzz.sh $(TIME)

.PHONY: licenses
licenses: ## collect the licences of the libraries again, after a change of go.mod
	$(GO) run ./scripts/licenses

.PHONY: bench
bench: ## Go benchmarks of the hot paths (BENCH=regexp)
	$(GO) test -run '^$$' -bench '$(BENCH)' -benchmem ./...

.PHONY: bench-peers
bench-peers: build ## measure beside Redis, Valkey and etcd (ROWS=readme ROUNDS=5 ARGS=--quick, --update-docs or "--against FILE")
	$(GO) -C bench run ./cmd/compare --rows '$(ROWS)' --rounds $(ROUNDS) --libraries $(PROGRAMS) $(ARGS)

.PHONY: pgo
pgo: ## record the CPU profile anew with which releases of vega-server are optimized (five minutes)
	@dir="$$(mktemp -d)"; trap 'rm -rf "$$dir"' EXIT; \
	CGO_ENABLED=0 $(GO) build -trimpath -o "$$dir/vega-server" ./cmd/server && \
	$(GO) -C bench run ./cmd/compare --server "$$dir/vega-server" --server-profiles "$$dir" --each 1s --rounds 1 \
		--rows resp-p16,native,native-batch,fsync-always,types,scripts,lua,quorum-writes,linearizable-reads,limiter,queue,proxy && \
	$(GO) tool pprof -proto -output $(PGO) "$$dir"/*.pprof

.PHONY: endurance
endurance: build ## an hour of load and trouble for three nodes: does anything grow? (ARGS="--for 10m --seed N")
	$(GO) -C bench run ./cmd/endurance $(ARGS)

.PHONY: cover
cover: ## test coverage by function, and cover.out for `go tool cover -html`
	$(GO) test -coverprofile=cover.out -coverpkg=./... ./...
	$(GO) tool cover -func=cover.out | tail -1

.PHONY: docker
docker: ## container image with a static binary and a non-root user
	docker build --build-arg COMMIT="$(COMMIT)" -t $(IMAGE) .

.PHONY: release
release: ## all files of a release in dist/release: archives, deb, rpm, SBOM, checksums (ARGS="--snapshot" for any commit; micromamba installs GoReleaser)
	./scripts/release.sh $(ARGS)

.PHONY: test-release
test-release: ## builds the release of this commit for this processor twice, installs its deb in a folder and removes it (Debian, micromamba)
	$(GO) vet -tags release ./test/release
	$(GO) test -count=1 -timeout 30m -tags release ./test/release

.PHONY: clean
clean: ## remove what the other targets made (never data directories)
	rm -rf vega-server vega-client vega-router cover.out dist bench/results
