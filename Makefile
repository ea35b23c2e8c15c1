# `make` lists the targets. Only ci, race, commands, compat, bpf-test, bpf-fuzz, figures, kernels and torture need root.
# Only `make kernels`, `make redis-suite` and `make redis-clients` download more than Go modules.

GO       ?= go
FUZZTIME ?= 10s
SEEDS    ?= 200
SEED     ?= 1

# The linter, apidiff and nfpm are built from source at fixed versions. They are not in go.mod, which
# lists only what the product needs.
GOLANGCI_VERSION := v2.15.0
GOLANGCI_DIR      = $(shell $(GO) env GOPATH)/tools/golangci-lint-$(GOLANGCI_VERSION)
APIDIFF_VERSION  := v0.0.0-20261211212107-2c960c75c82f
APIDIFF_DIR       = $(shell $(GO) env GOPATH)/tools/apidiff-$(APIDIFF_VERSION)
NFPM_VERSION     := v2.48.0
NFPM_DIR          = $(shell $(GO) env GOPATH)/tools/nfpm-$(NFPM_VERSION)

# In bench/peers and in shell scripts, only what is newer than this commit is linted.
LINT_SINCE := 7e64ab8

SHELL       := bash
.SHELLFLAGS := -euo pipefail -c
.DEFAULT_GOAL := help

.PHONY: help
help: ## list the targets
	@awk -F ':.*## ' '/^[a-z0-9-]+:.*## / { printf "  make %-12s %s\n", $$1, $$2 }' Makefile
	@echo
	@echo "  FUZZTIME=$(FUZZTIME) per fuzz target, SEEDS=$(SEEDS) for the simulator, SEED=$(SEED) is its first, and that of the torture"

.PHONY: build
build: ## build the command anode into bin/
	$(GO) build -o bin/ ./cmd/anode

.PHONY: portable
portable: ## check that everything compiles for other systems than Linux
	GOOS=darwin CGO_ENABLED=0 $(GO) build -trimpath ./...

# Tests of whole clusters mostly wait. So at least six packages run at a time, and four parallel tests
# in each.
processors_or    = $(shell n=$$(getconf _NPROCESSORS_ONLN); echo $$((n > $(1) ? n : $(1))))
PACKAGES_AT_ONCE = $(call processors_or,6)
TESTS_AT_ONCE    = $(call processors_or,4)
# Those that take longest start first, so that they wait while the others are linked and compute.
SLOWEST = ./cmd/anode ./shard/server ./client ./redis ./internal/transport ./shard/journal \
  $(addprefix ./cmd/anode/internal/,backup dump demo membership) ./client/lock ./bench/upgrade/stored

# A test is slow if its name says so. Its package decides which one target runs it.
SLOW := '^TestSlow'
# `make race` runs the slow tests of these packages, which have nodes or need root.
NODES := shard/server redis bench/history internal/opendir
# `make commands` runs these. Their deadlines are real, and the race detector would see little: the
# commands of anode run in processes of their own, and the Redis commands on large values are sequential.
# A journal takes a disk for broken if a read needs ten seconds.
COMMANDS := cmd/anode redis/internal/command shard/journal bench/upgrade/stored internal/fsync
# `make bpf-test` runs those of bpf, and all tests of these packages. `make slow` runs the others.
LABORATORY := bench/offloadtest bench/netns bench/torture cmd/anode-lab
# But `make figures` runs these tests of the commands of anode-lab that only measure.
FIGURES := '^Test(Paper|OffloadWritesItsFigures|FiguresOfCrashes|SlowScale|SlowSizing)$$'
# These need root for nearly everything.
ROOT_PACKAGES := bench/offloadtest|bench/netns

# The protocol cores, the simulator and the rules of the repository. They only compute, and start no
# nodes. The longest come first.
QUICK := ./bench/sim ./shard/engine ./shard/gossip ./paxos/... ./txn/... ./bpf/model \
  $(addprefix ./internal/,wire/... feature rtt transport/pathmtu auth/perm testutil/rules)

.PHONY: quick
quick: ## test the protocol cores, the simulator and the rules of the repository; under a minute once they are built
	$(GO) test -vet=off -skip $(SLOW) $(QUICK)

# With an empty build cache, go vet would add a minute on two cores. It has a target of its own. The
# quick tests come first, because they would take the processors from clusters with real deadlines.
.PHONY: test
test: quick ## run all tests but the slow ones; needs no root, and up to four minutes on two cores
	$(GO) test -vet=off -p $(PACKAGES_AT_ONCE) -parallel $(TESTS_AT_ONCE) -timeout 15m -skip $(SLOW) $(SLOWEST) \
	  $$($(GO) list ./... | grep -vE '/anode/($(ROOT_PACKAGES))$$' | grep -vxFf <($(GO) list $(QUICK)))

.PHONY: docs
docs: ## write the tables of docs/settings.md and docs/metrics.md from the code
	$(GO) test -count=1 -vet=off -run '^TestReference' ./cmd/anode/internal/config ./shard/admin -rewrite

.PHONY: vet
vet: ## run go vet
	$(GO) vet -tags compat,kernels,record ./...

SLOW_PACKAGES = $(shell grep -rl --include='*_test.go' '^func TestSlow' . | xargs dirname | sort -u)

.PHONY: slow
slow: ## run the slow tests that only compute; race, commands and bpf-test run the others
	$(GO) test -vet=off -timeout 0 -run $(SLOW) $(filter-out $(addprefix ./,bpf $(NODES) $(COMMANDS) $(LABORATORY)),$(SLOW_PACKAGES))

.PHONY: commands
commands: ## run the slow tests of the commands of anode and of Redis, and of the journal; needs root
	ANODE_BPF_REQUIRED=1 $(GO) test -count=1 -vet=off -timeout 20m -run $(SLOW) $(addprefix ./,$(COMMANDS))

.PHONY: compat
compat: $(APIDIFF_DIR)/apidiff ## check that programs and data of earlier releases work; needs root, ip and the history
	APIDIFF=$< $(GO) test -count=1 -vet=off -tags compat -parallel $(TESTS_AT_ONCE) -timeout 30m ./bench/upgrade

.PHONY: stored
stored: ## write the stored data of the commit RELEASE as test files; needs GNU tar, user namespaces and the history
	source=$$(mktemp -d); trap 'rm -rf "$$source"' EXIT; git archive $(RELEASE) | tar -xC "$$source"; \
	$(GO) build -C "$$source" ./cmd/anode; \
	unshare --map-root-user --mount sh -c 'mount -t tmpfs tmpfs /dev/shm && exec "$$@"' sh \
	  $(GO) test -count=1 -tags record -run TestRecord ./bench/upgrade/stored -release $(RELEASE) -anode "$$source/anode"

$(APIDIFF_DIR)/apidiff:
	GOBIN=$(APIDIFF_DIR) $(GO) install golang.org/x/exp/cmd/apidiff@$(APIDIFF_VERSION)

# Each test of these packages runs in one goroutine, so the race detector only makes it ten times
# slower. It still sees their code in the tests of nodes and clients.
SEQUENTIAL := paxos|paxos/.*|txn|txn/.*|shard/(engine|gossip|status)|bpf/model|bench/check|bench/sim
SEQUENTIAL := $(SEQUENTIAL)|internal/(rtt|transport/pathmtu|auth/perm|testutil/rules)
# The same holds for most tests of these, which take minutes. Servers and benchmarks run their code.
SEQUENTIAL := $(SEQUENTIAL)|redis/internal/(command|script)|bench/workload
# The detector sees the code of these packages in other tests: that of bpf in bench/offloadtest, which
# `make bpf-test` runs with it, and the start from stored data in shard/server.
SEEN_ELSEWHERE := bpf bench/offloadtest bench/upgrade/stored
# These tests of client only count round trips in virtual time, which takes minutes with the detector.
COUNTING   := '^Test(RoundTrips.+|CallsTakeTheBetterWay|NoWaiterDependsOnATimeout)'
# Without huge pages, the detector spends half of a test with large values on page faults.
RACE        = CGO_ENABLED=1 GORACE="no_huge_pages_for_shadow=0 $(GORACE)" $(GO) test -race -count=1 -vet=off -timeout 20m

.PHONY: race
race: ## test the packages with goroutines under the race detector, and the slow tests of nodes; needs root and a C compiler
	ANODE_BPF_REQUIRED=1 $(RACE) $(addprefix ./,$(NODES))
	$(RACE) -skip $(SLOW)'|'$(COUNTING) $$($(GO) list ./... | grep -vE '/anode/($(subst $() ,|,$(SEQUENTIAL) $(NODES) $(SEEN_ELSEWHERE) cmd/anode))$$')

.PHONY: mutants
mutants: ## put known bugs back, one at a time, and check that a test catches each; those in C need root
	@bash .ci/mutants $(GO)

.PHONY: bpf-fresh
bpf-fresh: ## check that the committed kernel programs match their sources (needs clang 14)
	bash bpf/src/fresh.sh

.PHONY: bpf-test
bpf-test: ## test what needs root: kernel programs, offloads, the systemd unit, the laboratory; a skipped test fails
	ANODE_BPF_REQUIRED=1 $(GO) test -count=1 -vet=off ./bpf/...
	ANODE_BPF_REQUIRED=1 $(GO) test -count=1 -vet=off -run "TestServiceOfTheShippedUnit|TestRootIsGivenUp|TestADemoTakesNoCommandsOfAHost" ./cmd/anode
	ANODE_BPF_REQUIRED=1 $(RACE) -skip $(SLOW) ./bench/offloadtest
	ANODE_BPF_REQUIRED=1 $(GO) test -count=1 -vet=off -run $(SLOW) ./bench/offloadtest
	ANODE_BPF_REQUIRED=1 $(GO) test -count=1 -vet=off -p 1 -skip $(FIGURES) $(addprefix ./,$(filter-out %/offloadtest,$(LABORATORY)))

.PHONY: figures
figures: ## test the commands of anode-lab that measure and draw; needs root and redis-server
	ANODE_BPF_REQUIRED=1 $(GO) test -count=1 -vet=off -timeout 20m -run $(FIGURES) ./cmd/anode-lab

.PHONY: bpf-fuzz
bpf-fuzz: ## fuzz the kernel programs against their model for FUZZTIME; needs root
	@GO=$(GO) ANODE_BPF_REQUIRED=1 bash .ci/fuzz $(FUZZTIME) ./bpf

.PHONY: kernels
kernels: ## test the offloads on Debian's Linux 6.1 and 6.12, in virtual machines; needs root and qemu
	GO=$(GO) bash .ci/kernels

.PHONY: arm64
arm64: ## run the tests of journal, transport and bpf for arm64; needs qemu-user
	GO=$(GO) bash .ci/arm64

.PHONY: peers
peers: ## vet and test the benchmarks of other systems, a separate module
	cd bench/peers && $(GO) vet ./... && $(GO) test -vet=off ./...

.PHONY: otel
otel: ## vet and test the OpenTelemetry observer of the client, a separate module
	cd client/otel && $(GO) vet ./... && $(GO) test -vet=off ./...

.PHONY: redis-suite
redis-suite: ## run the tests of Redis 7.0 against anode demo (gets them from Debian)
	GO=$(GO) bash .ci/redis-suite

.PHONY: redis-clients
redis-clients: ## run the examples in Python and Node.js, libraries such as BullMQ and Celery, and the tests of go-redis
	GO=$(GO) bash .ci/redis-clients

.PHONY: fuzz
fuzz: ## run every fuzz target for FUZZTIME
	@GO=$(GO) bash .ci/fuzz $(FUZZTIME)

SIM = $(GO) run ./cmd/anode-lab sim --seed $(SEED)
# The seeds from 9200000 to 9299999 draw the settings of the nodes.
SIM_SETTINGS = $(GO) run ./cmd/anode-lab sim --seeds $$(( ($(SEEDS) + 39) / 40 ))

.PHONY: sim
sim: ## run SEEDS seeds of the simulator, SEEDS with power cuts, and fewer with random sizes (swarm), lasting faults, data loss, changes of members, access control, moves of slots and drawn settings
	$(SIM) --seeds $(SEEDS)
	$(SIM) --seeds $$(( ($(SEEDS) + 2) / 3 )) --swarm
	$(SIM) --seeds $(SEEDS) --power
	$(SIM) --seeds $$(( ($(SEEDS) + 2) / 3 )) --lasting
	$(SIM) --seeds $$(( ($(SEEDS) + 4) / 5 )) --loss
	$(SIM) --seeds $$(( ($(SEEDS) + 4) / 5 )) --changes
	$(SIM) --seeds $$(( ($(SEEDS) + 4) / 5 )) --changes --power
	$(SIM) --seeds $$(( ($(SEEDS) + 9) / 10 )) --changes --swarm
	$(SIM) --seeds $$(( ($(SEEDS) + 9) / 10 )) --changes --loss
	$(SIM) --seeds $$(( ($(SEEDS) + 9) / 10 )) --access
	$(SIM) --seeds $$(( ($(SEEDS) + 19) / 20 )) --access --power
	$(SIM) --seeds $$(( ($(SEEDS) + 29) / 30 )) --access --changes
	$(SIM) --seeds $$(( ($(SEEDS) + 59) / 60 )) --access --loss
	$(SIM) --seeds $$(( ($(SEEDS) + 2) / 3 )) --moves
	$(SIM) --seeds $$(( ($(SEEDS) + 2) / 3 )) --moves --power
	$(SIM) --seeds $$(( ($(SEEDS) + 2) / 3 )) --moves --loss
	$(SIM) --seeds $$(( ($(SEEDS) + 29) / 30 )) --moves --swarm --changes --access
	seed=$$(( 9200000 + $(SEED) % 10000 )); \
	for mode in "" --swarm --power --lasting --loss --changes --access --moves; do \
		$(SIM_SETTINGS) --seed $$seed $$mode || exit 1; seed=$$(( seed + 10000 )); \
	done

.PHONY: torture
torture: ## inject faults into clusters of real processes and check what clients saw; needs root, ip, nft and mkfs.ext4
	$(GO) run ./cmd/anode-lab torture --for 24s --seed $$(( $(SEED) + 1 )) --offload on -o json
	$(GO) run ./cmd/anode-lab torture --for 1s --seed $$(( $(SEED) + 2 )) --offload on --access --moves --durability async -o json
	$(GO) run ./cmd/anode-lab torture --for 1s --seed $$(( $(SEED) + 3 )) --changes -o json
	$(GO) run ./cmd/anode-lab torture --for 1s --seed $(SEED) --lasting -o json
	$(GO) run ./cmd/anode-lab torture --for 20s --seed $(SEED) --power -o json
	$(GO) run ./cmd/anode-lab torture --for 1s --seed $(SEED) --power --durability async -o json

.PHONY: lint
lint: $(GOLANGCI_DIR)/golangci-lint ## run the linters of .golangci.yml (built on first use), and shellcheck
	@git cat-file -e '$(LINT_SINCE)^{commit}' || { echo 'the history lacks $(LINT_SINCE); in a shallow clone, run git fetch --unshallow'; exit 1; }
	$< run ./...
	cd client/otel && $< run ./...
	cd .ci/redis-libraries/rueidis && $< run ./...
	cd bench/peers && $< run --new-from-rev $(LINT_SINCE) ./...
	bash .ci/shellcheck $(LINT_SINCE)

$(GOLANGCI_DIR)/golangci-lint:
	GOBIN=$(GOLANGCI_DIR) $(GO) install github.com/golangci/golangci-lint/v2/cmd/golangci-lint@$(GOLANGCI_VERSION)

.PHONY: fmt-check
fmt-check: ## fail if gofmt would change a file
	@unformatted=$$(gofmt -l .); \
	test -z "$$unformatted" || { echo "gofmt would change, run gofmt -w on:"; echo "$$unformatted"; exit 1; }

.PHONY: tidy-check
tidy-check: ## fail if a module has been modified or a go.mod is not tidy
	$(GO) mod verify
	for module in . bench/peers client/otel .ci/redis-libraries/rueidis; do (cd $$module && $(GO) mod tidy -diff); done

.PHONY: image
image: ## build the container image anode:latest, and keys for docker-compose.yml (needs docker)
	CGO_ENABLED=0 $(GO) build -trimpath -ldflags '-s -w' -o bin/image/anode ./cmd/anode
	mkdir -p bin/compose
	test -s bin/compose/keys || (umask 077; bin/image/anode config keys > bin/compose/keys)
	docker build -t anode:latest -f Dockerfile bin/image
	@# Docker before 23 does not know BPF and PERFMON. SYS_ADMIN includes both. KILL fills the second place in
	@# docker-compose.yml, and a node drops it when it starts.
	@if [[ $$(docker version --format '{{.Server.Version}}') =~ ^(1[0-9]|20)\. ]] && ! grep -qs ^ANODE_CAP_BPF= .env; then \
	  printf 'ANODE_CAP_BPF=SYS_ADMIN\nANODE_CAP_PERFMON=KILL\n' >> .env; fi

PLATFORMS ?= linux/amd64 linux/arm64 darwin/amd64 darwin/arm64

.PHONY: release
release: $(NFPM_DIR)/nfpm ## write archives, packages, images and the chart of VERSION=v1.2.3 into dist/
	@GO=$(GO) NFPM=$< bash deploy/release/build '$(VERSION)' $(PLATFORMS)

$(NFPM_DIR)/nfpm:
	CGO_ENABLED=0 GOBIN=$(NFPM_DIR) $(GO) install -trimpath github.com/goreleaser/nfpm/v2/cmd/nfpm@$(NFPM_VERSION)

.PHONY: ci
ci: ## run all checks that a change must pass; as root it installs missing tools
	bash .ci/run
