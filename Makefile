# make            builds bin/{om,datanode,s3g,ozone}
# make up         builds, starts compose/ozones3 and waits until S3 answers
# make test       the gate: the tests that every commit must pass
# make search     all tests with fresh seeds, for an hour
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
LDFLAGS := -s -w -X $(MODULE)/internal/version.release=$(VERSION)
# Static programs, and one build of each package for programs, tests and lint. The linker drops debug
# information from programs and tests, so the compiler need not write it.
export CGO_ENABLED := 0
export GOFLAGS += -trimpath -gcflags=all=-dwarf=false

.DEFAULT_GOAL := build
# Each target with a description is a command, and no file.
.PHONY: $(shell sed -n 's/^\([a-z0-9-]*\):.* [[:punct:]][[:punct:]] .*/\1/p' Makefile)

### Building

# The programs need a patch of badger, see docs/badger.md. go.work makes every go command in this folder use a patched
# copy. make updates the prerequisites of a Makefile before any target, so only those that need no Go are left out.
ifneq ($(filter-out down down-secure down-ha clean-data logs clean help,$(or $(MAKECMDGOALS),build)),)
Makefile: go.work
endif
go.work: .patched/badger/go.mod patches/badger.patch patches/apply go.mod
	@patches/apply
.patched/badger/go.mod:

patched: go.work ## only the patched copy of badger, which a plain go build or go test then uses

build: ## static binaries in bin/
	@mkdir -p bin
	go build -ldflags '$(LDFLAGS)' -o bin/ $(SERVERS:%=./cmd/%) ./cmd/ozone

image: build ## the images mini-ozone:latest and mini-ozone:nonroot, FROM scratch
	docker build --quiet --tag mini-ozone:latest --target root --file compose/Dockerfile .
	docker build --quiet --tag mini-ozone:nonroot --target nonroot --file compose/Dockerfile .

dist: export LDFLAGS := $(LDFLAGS)
dist: export VERSION := $(VERSION)
dist: ## archives, Debian packages, SBOMs and checksums in dist/, the same bytes for the same commit
	release/dist

generate: ## renew generated code (needs protoc and protoc-gen-go)
	cd proto && go generate ./...

check: generate ## check that the generated code and go.mod are up to date
	go mod tidy
	git diff --exit-code -- proto go.mod go.sum

clean: ## remove built files
	rm -rf bin dist go.work go.work.sum .patched .previous

help: ## this list
	@grep -E '^[a-z0-9-]+:.*##' $(MAKEFILE_LIST) | sed -E 's/:.*## /\t/' | expand -t 14

# For scripts: make print-GOFLAGS.
print-%:
	@echo '$($*)'

### The gate and the search, see docs/testing.md

# This is go test, with all failures repeated at the end.
GOTEST := $(shell command -v gotestsum || echo go run gotest.tools/gotestsum@v1.13.0) --hide-summary skipped \
  --jsonfile bin/test.json --post-run-command 'go run ./internal/testenv/reasons bin/test.json' -- -vet=off -timeout 30m
# The race detector needs a C compiler.
RACE := $(if $(CI)$(shell command -v cc),-race)
# These tests use real clients, the browser and compose.
END_TO_END := TestContainers|TestComposeHA|TestConsole|TestDocuments|TestEverydayTasks|TestGoldenData
export RAPID_SEED ?= 1

test: rules short conformance end-to-end failed-seeds lint ## the gate; with CI=true, a missing tool is a failure
	@go run ./internal/testenv/missing

rules: ## gofmt, and the rules for imports, documents and tests
	@out=$$(gofmt -l $$(git ls-files '*.go')); if [ -n "$$out" ]; then echo "not gofmt'ed:"; echo "$$out"; exit 1; fi
	@$(GOTEST) -count=1 -short ./internal/coderules ./integration/search

# The package integration has only slow tests. The packages state and repair start no goroutines.
short: ## the short tests, under the race detector
	@CGO_ENABLED=$(if $(RACE),1,0) GORACE=atexit_sleep_ms=0 $(GOTEST) -short $(RACE) -p 3 \
	  $$(go list ./... | grep -vE '/(integration|search|coderules|om/state|om/repair)$$')
	@$(GOTEST) -short ./om/state ./om/repair

conformance: ## every S3 case, in open and in secure mode
	@$(GOTEST) -run Conformance ./s3g

end-to-end: ## one pass with real clients, the browser and compose
	@$(GOTEST) -count=1 -parallel 3 -run '^($(END_TO_END))$$' ./integration

failed-seeds: ## the seeds with which the search has found bugs
	go run ./integration/search -failed-seeds

lint: rules ## the rules, vet, staticcheck, and type checks for macOS
	go build -C internal/lint -o $(CURDIR)/bin/lint .
	bin/lint ./...
	go test -vet=off -count=1 -run TestDarwin ./internal/coderules

search: ## all tests, with fresh seeds and late goroutines, for DURATION (1h); SEARCH has more flags
	go run ./integration/search -for $(or $(DURATION),1h) $(SEARCH)

### Tests that need more than this source code, or that are run by hand

sim-bugs: ## show that the simulation finds each of the deliberate bugs
	go test -v -timeout 60m ./integration/sim -run TestFindsBugs -sim.bugs

chaos: ## load under faults for DURATION (10m), replayable by SEED; CHAOS has more flags
	@mkdir -p bin/failpoints
	go build -tags failpoints -ldflags '$(LDFLAGS)' -o bin/failpoints/ $(SERVERS:%=./cmd/%)
	go run ./integration/chaos/run -bin bin/failpoints -duration $(or $(DURATION),10m) -seed $(or $(SEED),0) $(CHAOS)

fuzz-short: ## every fuzz target for FUZZTIME (10s)
	@for package in $$(git grep -l '^func Fuzz' | sed 's,^,./,; s,/[^/]*$$,,' | sort -u); do \
	  list=$$(go test -list '^Fuzz' $$package) || exit 1; \
	  for f in $$list; do case $$f in Fuzz*) \
	    echo "== $$package $$f"; go test -run '^$$' -fuzz "^$$f\$$" -fuzztime $(or $(FUZZTIME),10s) -fuzzminimizetime 1s $$package || exit 1; \
	  esac; done; done

upgrade: ## upgrade a cluster under load from the previous release, and cut the power at every step of a growing server
	rm -rf .previous && mkdir .previous && git archive $(PREVIOUS_RELEASE) | tar -x -C .previous
	$(MAKE) -C .previous build VERSION=$(PREVIOUS_RELEASE)
	go test -v -count=1 -timeout 3h ./integration -run '^Test(UpgradeUnderLoad|ServerGrowsInPlace)$$' \
	  -upgrade.from $(CURDIR)/.previous/bin -growth.stride $(or $(STRIDE),1)
	rm -rf .previous

beside-minio: ## the tests that need the real minio and mc in PATH, which .ci/peers downloads; dex is optional
	@for program in minio mc; do command -v $$program || { echo "$$program is not in PATH"; exit 1; }; done
	MINI_OZONE_SLOW=true go test -count=1 -p 1 -timeout 60m \
	  ./cmd/ozone/internal/root ./cmd/ozone/internal/minio/mc ./s3g/minio/admin ./s3g/replication
	go test -count=1 -timeout 30m ./integration -run '^Test(SingleSignOnWithDex|FireInACluster|HiddenAndForgedPoints)$$'

# The kernel runs the programs with qemu-user, once Debian's qemu-user-static and binfmt-support are installed.
arm64: ## the tests of the formats and of real stores, built for arm64; other processors need qemu-user
	GOARCH=arm64 go build -ldflags '$(LDFLAGS)' -o bin/arm64/ ./cmd/ozone
	GOARCH=arm64 go test -short -vet=off -timeout 30m ./internal/crc32c ./internal/ombackup ./internal/client/stripe \
	  ./datanode/store/format ./om/table ./s3g/encryption/sse
	MINI_OZONE_BIN=$(CURDIR)/bin/arm64 go test -count=1 -vet=off ./integration -run '^Test(GoldenData|LocalRun)$$'

# The patched copy of badger has no version under which it could be looked up, so the original is checked.
vulncheck: ## known vulnerabilities in the programs, also those of the Go that builds them; asks vuln.go.dev
	GOWORK=off release/tool govulncheck ./cmd/...

screenshots: ## pictures of every web page, for wide screens and phones, in bin/screenshots
	@mkdir -p bin/screenshots
	MINI_OZONE_SHOTS=$(CURDIR)/bin/screenshots go test -count=1 ./integration -run '^Test(Console|ServerPages)$$'

### Measurements, see docs/performance.md

bench: build ## every benchmark, briefly; then the comparison with the minimal server, which fails below its floors
	go test -run '^$$' -bench . -benchtime $(or $(BENCHTIME),100ms) -timeout 10m ./...
	go build -o bin/least ./integration/bench/least
	go run ./integration/bench/floors -ozone bin/ozone -least bin/least

rivals: build ## speed beside MinIO and SeaweedFS, if installed: make rivals MINIO=path/to/minio WEED=path/to/weed
	integration/bench/rivals

growth: build ## speed from ten thousand to a hundred million keys (hours, 60 GB): tables, and docs/growth.svg
	go run ./integration/bench/growth -ozone bin/ozone -plot docs/growth.svg

ageing: build ## an hour of churn, in which nothing may grow without a limit: table, and docs/ageing.svg
	go run ./integration/bench/ageing -ozone bin/ozone -plot docs/ageing.svg

erasure: build ## erasure coding beside replicas: space, reads, conversion, rebuilding. ERASURE='-scheme rs-2-2 -size 10GiB'
	go run ./integration/bench/erasure $(ERASURE)

fill: build ## how full one upload makes empty disks, and the bytes written per byte. FILL='bin/ozone /mnt/disk 6'
	go run ./integration/bench/fill $(FILL)

### Clusters in containers

COMPOSE := $(shell if command -v docker-compose >/dev/null 2>&1; then echo docker-compose; else echo docker compose; fi)
HA := $(COMPOSE) -f compose/ozones3-ha/docker-compose.yaml --project-name ozones3-ha
SECURE := $(COMPOSE) -f compose/ozones3-secure/docker-compose.yaml --project-name ozones3-secure
OZONES3 := $(COMPOSE) -f compose/ozones3/docker-compose.yaml --project-name ozones3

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

logs: ## follow the logs
	$(OZONES3) logs --follow --tail 100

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
