# make            builds bin/{om,datanode,s3g,ozone}
# make up         builds, starts compose/ozones3 and waits until S3 answers
# make test       runs the tests; with CI=true, all that CI runs
# make help       the rest

MODULE  := github.com/mini-ozone/mini-ozone
# make dist builds this version, unless the commit has a tag. make upgrade begins with the release before it.
NEXT_RELEASE := v1.0.0-rc.2
PREVIOUS_RELEASE := c0273161
ifeq ($(MAKECMDGOALS),dist)
VERSION ?= $(shell git describe --tags --exact-match 2>/dev/null || echo $(NEXT_RELEASE))
endif
VERSION ?= $(shell git describe --tags --always --dirty 2>/dev/null || echo devel)
SERVERS := om datanode s3g
# Tests read LDFLAGS, SERVER_LDFLAGS and GOFLAGS from this file, so that they run the programs that ship.
LDFLAGS := -s -w -X $(MODULE)/internal/version.release=$(VERSION)
# A server of a cluster wakes up thousands of times a second. After each wake-up the monitor thread of
# Go's runtime polls every 20 µs, which takes a quarter of the CPU time of a small request. With this
# setting it settles at 10 ms. docs/decisions/2026-12-21-quiet-monitor-thread.md has the measurements.
QUIET_MONITOR := -X runtime.godebugDefault=schedtrace=2147483647
SERVER_LDFLAGS := $(LDFLAGS) $(QUIET_MONITOR)
COMPOSE := $(shell if command -v docker-compose >/dev/null 2>&1; then echo docker-compose; else echo docker compose; fi)
HA := $(COMPOSE) -f compose/ozones3-ha/docker-compose.yaml --project-name ozones3-ha
SECURE := $(COMPOSE) -f compose/ozones3-secure/docker-compose.yaml --project-name ozones3-secure
OZONES3 := $(COMPOSE) -f compose/ozones3/docker-compose.yaml --project-name ozones3
# Other stores for `make rivals`: programs in PATH, or named here.
MINIO ?= $(shell command -v minio)
WEED ?= $(shell command -v weed)
# go test, with all failures repeated at the end.
GOTESTSUM := $(shell command -v gotestsum || echo go run gotest.tools/gotestsum@v1.13.0) --format-icons text
# These packages run real programs, one package at a time.
PROCESSES = $(filter-out %/integration/sim %/integration/conformance,$(shell go list ./integration/...))
# These have no code but their tests, which check files: see the targets rules and analysis.
CHECKS := $(MODULE)/internal/coderules $(MODULE)/release
# All others are unit tests. The slowest start first, so that none is left alone at the end.
SLOWEST := $(addprefix $(MODULE)/,integration/sim internal/standalone s3g s3g/replication s3g/migrate/s3import \
  s3g/minio/admin datanode om om/raftnode s3g/frontend/withstore datanode/store om/state internal/client)
UNIT = $(SLOWEST) $(filter-out $(SLOWEST) $(PROCESSES) $(CHECKS),$(shell go list ./...))
# Many unit tests mostly wait, so more packages are tested at once than there are processors. They wait less in CI,
# where the race detector slows them down.
AT_ONCE = $(shell expr $$(getconf _NPROCESSORS_ONLN) + $(if $(filter true,$(CI)),1,4))
UNIT_FLAGS = -vet=off -timeout 60m -p $(AT_ONCE)
UNIT_TESTS = $(UNIT_FLAGS) $(UNIT)
# Without CI=true, these are the only integration tests. The tag nosdk leaves out the few files that import the
# S3 client of AWS's SDK, which takes long to compile.
QUICK_TESTS = -short -tags nosdk $(UNIT_FLAGS) ./integration/smoke ./integration/faults $(UNIT)
# With this setting, a test reuses the memory of the stores that it has closed, which saves half of its page faults.
KEEP_PAGES := GODEBUG=madvdontneed=0
# These packages have tests that try fewer cases under the race detector, or none. CI runs them both ways, and the
# other unit tests only under the race detector.
RACE_AWARE_FILES = $(shell git grep -lE 'testenv\.(Cases|WithoutRace|Race)|go:build.*race' -- '*.go')
BOTH_WAYS = $(filter $(SEQUENTIAL) $(patsubst %/,$(MODULE)/%,$(dir $(RACE_AWARE_FILES))),$(UNIT))
# These packages and their tests start no goroutines. The tests of om run their code under the race detector.
SEQUENTIAL := $(MODULE)/om/state $(MODULE)/om/repair
# By default, the race detector sleeps for a second at the end of each process.
WITH_RACE := CGO_ENABLED=1 GORACE=atexit_sleep_ms=0
RACE_TESTS = -race $(UNIT_FLAGS) $(filter-out $(SEQUENTIAL),$(UNIT))
PROCESS_FLAGS := -vet=off -timeout 30m -p 1 -parallel 3
# The package integration drives programs, browsers and containers, with large libraries that the race detector would
# have to compile again. Its subpackages put our client under concurrent load, so CI runs them with the race detector.
RACE_PROCESSES = $(filter-out %/integration,$(PROCESSES))
VERBOSE_TEST := $(GOTESTSUM) --format standard-verbose
# These define the bytes on disks and in backups.
FORMATS := ./internal/crc32c ./internal/ombackup ./internal/client/stripe ./datanode/store/format ./om/table ./s3g/encryption/sse
step = @echo "== $$(date +%T) $(1)"
# The tests in release/ check the Helm chart and the workflows, and build Helm first.
ANALYSIS := go build -C internal/lint -o $(CURDIR)/bin/lint . && bin/lint ./... && go test -timeout 30m ./release \
  && go test -vet=off -count=1 -run TestDarwin ./internal/coderules
# Static programs, and one build of each package for programs, tests and lint. The linker drops debug
# information from programs and tests, so the compiler need not write it.
export CGO_ENABLED := 0
export GOFLAGS += -trimpath -gcflags=all=-dwarf=false
# A plain go test skips the slow tests. Here, only -short does.
export MINI_OZONE_SLOW := true
FUZZTIME ?= 10s
BENCHTIME ?= 100ms
RUNS ?= 60
STRIDE ?= 1

.PHONY: build image up up-secure up-ha down down-secure down-ha clean-data logs test unit race integration lin chaos connections soak sim-bugs vulncheck lint fuzz-short bench growth ageing screenshots rivals generate check clean help

# The programs need a patch of badger, see docs/badger.md. go.work makes every go command in this folder use a patched
# copy. make updates the prerequisites of a Makefile before any target, so only those that need no Go are left out.
ifneq ($(filter-out down down-secure down-ha clean-data logs clean help,$(or $(MAKECMDGOALS),build)),)
Makefile: go.work
endif
go.work: .patched/badger/go.mod patches/badger.patch patches/apply go.mod
	@patches/apply
.patched/badger/go.mod:

.DEFAULT_GOAL := build
.PHONY: patched
patched: go.work ## only the patched copy of badger, which a plain go build or go test then uses

build: ## static binaries in bin/
	@mkdir -p bin
	go build -ldflags '$(SERVER_LDFLAGS)' -o bin/ $(SERVERS:%=./cmd/%)
	go build -ldflags '$(LDFLAGS)' -o bin/ ./cmd/ozone

# For scripts: make print-GOFLAGS.
print-%:
	@echo '$($*)'

image: build ## the images mini-ozone:latest and mini-ozone:nonroot, FROM scratch
	docker build --quiet --tag mini-ozone:latest --target root --file compose/Dockerfile .
	docker build --quiet --tag mini-ozone:nonroot --target nonroot --file compose/Dockerfile .

.PHONY: dist
dist: export LDFLAGS := $(LDFLAGS)
dist: export SERVER_LDFLAGS := $(SERVER_LDFLAGS)
dist: export VERSION := $(VERSION)
dist: ## archives, Debian packages, SBOMs and checksums in dist/, the same bytes for the same commit
	release/dist

# The patched copy of badger has no version under which it could be looked up, so the original is checked.
vulncheck: ## known vulnerabilities in the programs, also those of the Go that builds them; asks vuln.go.dev
	GOWORK=off release/tool govulncheck ./cmd/...

up: image ## start the cluster, wait until it is healthy
	$(OZONES3) up -d --no-build
	@compose/wait-healthy ozones3 120
	@echo 'S3 is at http://localhost:9878, om at http://localhost:9874. Any access key works. Try:'
	@echo '  export AWS_ACCESS_KEY_ID=thisisakey AWS_SECRET_ACCESS_KEY=any AWS_DEFAULT_REGION=us-east-1'
	@echo '  aws --endpoint-url http://localhost:9878 s3 mb s3://bucket1'

down: ## stop the cluster; data is kept
	$(OZONES3) down

clean-data: ## stop the cluster and delete its data
	$(OZONES3) down --volumes

up-secure: image ## start the cluster in secure mode (compose/ozones3-secure)
	$(SECURE) up -d --no-build
	@compose/wait-healthy ozones3-secure 120
	@echo 'S3 is at http://localhost:9878. Make a user:'
	@echo '  $(SECURE) exec -T om ozone s3 getsecret -u alice'

down-secure: ## stop it; data and keys are kept
	$(SECURE) down

up-ha: image ## start three oms, five datanodes and two gateways (compose/ozones3-ha)
	$(HA) up -d --no-build
	@compose/wait-healthy ozones3-ha 180
	@echo 'S3 is at http://localhost:9878 and http://localhost:9879. Who leads:'
	@echo '  $(HA) exec -T om1 ozone admin om roles'

down-ha: ## stop it; data is kept
	$(HA) down

logs: ## follow the logs
	$(OZONES3) logs --follow --tail 100

test: rules ## unit tests, the simulation, the real servers; CI=true adds slow tests, clients, race detector and linters
ifneq ($(CI),true)
	$(call step,unit tests; the simulation; the real servers)
	@$(KEEP_PAGES) go test $(QUICK_TESTS)
else
	$(call step,unit tests that do less under the race detector)
	@$(GOTESTSUM) -- $(UNIT_FLAGS) $(BOTH_WAYS)
	$(call step,race detector)
	@$(WITH_RACE) $(GOTESTSUM) -- $(RACE_TESTS)
	$(call step,integration; the analysis uses the time in which it waits)
	@mkdir -p bin
	@nice -n 19 sh -c '$(ANALYSIS)' >bin/analysis.log 2>&1 & analysis=$$!; \
	$(VERBOSE_TEST) --jsonfile bin/integration.json -- $(PROCESS_FLAGS) ./integration || failed=1; \
	$(WITH_RACE) $(VERBOSE_TEST) --jsonfile bin/race.json -- -race $(PROCESS_FLAGS) $(RACE_PROCESSES) || failed=1; \
	echo "== $$(date +%T) vet, staticcheck, release"; \
	wait $$analysis || failed=1; cat bin/analysis.log; \
	cat bin/integration.json bin/race.json | go run ./internal/testenv/reasons; exit $${failed:-0}
endif
	$(call step,done)
	@go run ./internal/testenv/missing

unit: ## unit tests and the simulation
	@$(GOTESTSUM) -- $(UNIT_TESTS)

race: ## the same under the race detector, which needs a C compiler
	@$(WITH_RACE) $(GOTESTSUM) -- $(RACE_TESTS)

integration: ## real binaries, real clients, containers
	@$(VERBOSE_TEST) -- $(PROCESS_FLAGS) $(PROCESSES)

sim-bugs: ## show that the simulation finds each of the deliberate bugs
	go test -v -timeout 60m ./integration/sim -run TestFindsBugs -sim.bugs

lin: ## RUNS (60) linearizability runs of 30-60 s under kills, pauses, partitions and clock jumps (root; a quiet machine)
	go test -v -timeout $$(( $(RUNS) * 3 + 20 ))m ./integration/lin -run 'TestLinearizable' -parallel 1 \
	  -lin.runs=$(RUNS) -lin.duration=30s -lin.floor=1500 -lin.strict $(LINFLAGS)

lint: rules analysis ## gofmt, vet, staticcheck, and the rules for imports

.PHONY: rules analysis
rules:
	$(call step,rules)
	@out=$$(gofmt -l $$(git ls-files '*.go')); if [ -n "$$out" ]; then echo "not gofmt'ed:"; echo "$$out"; exit 1; fi
	go test -vet=off -count=1 -skip TestDarwin ./internal/coderules

analysis:
	$(ANALYSIS)

# Example: make chaos DURATION=10m SEED=7
DURATION ?= 10m
SEED ?= 0
CHAOS ?=
chaos: ## load under faults for DURATION (10m), replayable by SEED; CHAOS has more flags
	@mkdir -p bin/failpoints
	go build -tags failpoints -ldflags '$(SERVER_LDFLAGS)' -o bin/failpoints/ $(SERVERS:%=./cmd/%)
	go run ./integration/chaos/run -bin bin/failpoints -duration $(DURATION) -seed $(SEED) $(CHAOS)

connections: ## 10,000 idle connections and 2,000 clients on one gateway: memory of each, and the responses under overload
	go test -v -count=1 -run '^TestManyConnections$$' ./integration -connections.idle=10000 -connections.active=2000 -connections.for=30s

soak: ## the long form of all tests that try to lose data, with a table at the end; most of a day. SOAK='-only kills,power'
	go run ./integration/chaos/soak $(SOAK)

fuzz-short: ## every fuzz target for FUZZTIME (10s)
	@for package in $(UNIT); do \
	  list=$$(go test -list '^Fuzz' $$package) || exit 1; \
	  for f in $$list; do case $$f in Fuzz*) \
	    echo "== $$package $$f"; go test -run '^$$' -fuzz "^$$f\$$" -fuzztime $(FUZZTIME) -fuzzminimizetime 1s $$package || exit 1; \
	  esac; done; done

bench: build ## every benchmark, briefly; then the comparison with the minimal server, which fails below its floors
	go test -run '^$$' -bench . -benchtime $(BENCHTIME) -timeout 10m ./...
	go build -o bin/least ./integration/bench/least
	go run ./integration/bench/floors -ozone bin/ozone -least bin/least

growth: build ## speed from ten thousand to a hundred million keys (hours, 60 GB): tables, and docs/growth.svg
	go run ./integration/bench/growth -ozone bin/ozone -plot docs/growth.svg

ageing: build ## an hour of churn, in which nothing may grow without a limit: table, and docs/ageing.svg
	go run ./integration/bench/ageing -ozone bin/ozone -plot docs/ageing.svg

screenshots: ## pictures of every web page, for wide screens and phones, in bin/screenshots
	@mkdir -p bin/screenshots
	MINI_OZONE_SHOTS=$(CURDIR)/bin/screenshots go test -count=1 ./integration -run '^Test(Console|ServerPages)$$'

rivals: build ## speed beside MinIO and SeaweedFS, if installed: make rivals MINIO=path/to/minio WEED=path/to/weed
	@test -n "$(MINIO)$(WEED)" || { echo 'neither minio nor weed is in PATH; name them: make rivals MINIO=PATH WEED=PATH'; exit 1; }
	go build -o bin/compare ./integration/bench/compare
	@for job in '' -get -large '-large -get'; do bin/compare $$job bin/ozone $(MINIO) $(WEED) || exit 1; done
	@test -z "$(MINIO)" || for job in '' -get '-callers 1' '-callers 1 -get' -large '-large -get' -parts; do \
	  echo 'With four folders:'; bin/compare -folders 4 $$job bin/ozone $(MINIO) || exit 1; done
	@test -z "$(MINIO)" || for folders in 1 4; do for callers in 4 16; do \
	  echo "Folders: $$folders"; bin/compare -large -folders $$folders -callers $$callers bin/ozone $(MINIO) || exit 1; done; done
	@test "$$(id -u)" = 0 || echo 'The comparisons under limits and on four servers need root, and are skipped.'
	@test "$$(id -u)" != 0 || go run ./integration/bench/overload bin/ozone $(MINIO)
	@test -z "$(MINIO)" || test "$$(id -u)" != 0 || for delay in 0ms 1ms; do \
	  echo "With four servers and a delay of $$delay:"; \
	  bin/compare -four-servers -delay $$delay bin $(MINIO) || exit 1; done

.PHONY: upgrade
upgrade: ## upgrade a cluster under load from the previous release, and cut the power at every step of a growing server
	rm -rf .previous && mkdir .previous && git archive $(PREVIOUS_RELEASE) | tar -x -C .previous
	$(MAKE) -C .previous build VERSION=$(PREVIOUS_RELEASE)
	go test -v -count=1 -timeout 3h ./integration -run '^Test(UpgradeUnderLoad|ServerGrowsInPlace)$$' \
	  -upgrade.from $(CURDIR)/.previous/bin -growth.stride $(STRIDE)
	rm -rf .previous

.PHONY: beside-minio
beside-minio: ## the tests that need the real minio and mc in PATH, which .ci/peers downloads; dex is optional
	@for program in minio mc; do command -v $$program || { echo "$$program is not in PATH"; exit 1; }; done
	go test -count=1 -p 1 -timeout 60m ./internal/cli/root ./internal/cli/minio/mc ./s3g/minio/admin ./s3g/replication
	go test -count=1 -timeout 30m ./integration -run '^Test(SingleSignOnWithDex|FireInACluster|HiddenAndForgedPoints)$$'

# The kernel runs the programs with qemu-user, once Debian's qemu-user-static and binfmt-support are installed.
.PHONY: arm64
arm64: ## the tests of the formats and of real stores, built for arm64; other processors need qemu-user
	GOARCH=arm64 go build -ldflags '$(LDFLAGS)' -o bin/arm64/ ./cmd/ozone
	GOARCH=arm64 go test -short -vet=off -timeout 30m $(FORMATS)
	MINI_OZONE_BIN=$(CURDIR)/bin/arm64 go test -count=1 -vet=off ./integration -run '^Test(GoldenData|LocalRun)$$'

.PHONY: erasure
erasure: build ## erasure coding beside replicas: space, reads, conversion, rebuilding. ERASURE='-scheme rs-2-2 -size 10GiB'
	go run ./integration/bench/erasure $(ERASURE)

.PHONY: fill
fill: build ## how full one upload makes empty disks, and the bytes written per byte. FILL='bin/ozone /mnt/disk 6'
	go run ./integration/bench/fill $(FILL)

generate: ## renew generated code (needs protoc and protoc-gen-go)
	cd proto && go generate ./...

check: generate ## check that the generated code and go.mod are up to date
	go mod tidy
	git diff --exit-code -- proto go.mod go.sum

clean: ## remove built files
	rm -rf bin dist go.work go.work.sum .patched .previous

help: ## this list
	@grep -E '^[a-z-]+:.*##' $(MAKEFILE_LIST) | sed -E 's/:.*## /\t/' | expand -t 14
