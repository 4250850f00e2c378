# The jobs of this repository. `make help` lists them.

GO      ?= go
BIN     := $(CURDIR)/bin
# An unpacked archive has no .git, and may lie inside the clone of something else.
VERSION ?= $(shell test -e .git && git describe --tags --always --dirty 2>/dev/null)
COMMIT  ?= $(shell test -e .git && git rev-parse HEAD 2>/dev/null)
STAMP   := -X main.version=$(VERSION) $(if $(COMMIT),-X main.commit=$(COMMIT))
FLAGS   := -ldflags "$(STAMP)"

# Tools, each pinned here and nowhere else. The protobuf plugins are pinned by
# go.mod, together with the libraries that their output needs.
GOFUMPT     := mvdan.cc/gofumpt@v0.12.0
STATICCHECK := honnef.co/go/tools/cmd/staticcheck@v0.8.2
GOVULNCHECK := golang.org/x/vuln/cmd/govulncheck@v1.11.0
APIDIFF     := golang.org/x/exp/cmd/apidiff@v0.0.0-20261211212107-2c960c75c82f
NFPM        := github.com/goreleaser/nfpm/v2/cmd/nfpm@v2.49.1
ACTIONLINT  := github.com/rhysd/actionlint/cmd/actionlint@v1.7.12

# What `make dist` builds for, and where it writes.
TARGETS ?= linux/amd64 linux/arm64 darwin/amd64 darwin/arm64 windows/amd64
DIST    ?= $(CURDIR)/dist
# HOST/NAMESPACE to which the images will be pushed. With it, the chart names its image.
IMAGE_PREFIX ?=
# Released programs need no C library, and have no path of the machine that built them.
STATIC  := CGO_ENABLED=0 GOFLAGS="-buildvcs=false -trimpath -tags=pebblegozstd"
# `install`, `demo` and `test` share what they compile. They leave out C and the information for debuggers, and let the
# compiler collect its garbage less often. The programs themselves, and so the tests, keep Go's defaults.
QUICK   := CGO_ENABLED=0 GOFLAGS="$(shell $(GO) env GOFLAGS) -gcflags=all=-dwarf=false '-toolexec=env GOGC=300'"

# Where the links of `make site` find source files, and the site's own address if it is known.
REPOSITORY ?= https://$(MODULE)
SITE_URL   ?=

# A module of its own, so that Ashlar does not depend on what it is compared with.
PEERS := cmd/internal/bench/peers

FUZZTIME ?= 10s
SEEDS    ?= 2000
MINUTES  ?= 10
RUNS     ?= 200
ATONCE   ?= 2
CUTS     ?= 4
SOAK     ?= 1h
OBJECTS  ?= 10000000
CODES    ?= false
SECONDS  ?= 60
# The first run's seed, 0 to draw one, and its number: faults go by number.
SEED     ?= 0
FROM     ?= 0
KEEP     ?= $(CURDIR)/bin/torture
# How many network faults are drawn.
LINKS    ?= 100
# What the scripted operator attends to.
INCIDENTS   ?= 50
DEPLOYMENTS ?= server,roles
SITES       ?= 4
# How many seeds each test of slips runs.
STORIES     ?= 5
MODULE   := github.com/ashlar/ashlar
PROTOC   := protoc --plugin=$(BIN)/protoc-gen-go --plugin=$(BIN)/protoc-gen-go-vtproto \
	--go_out=. --go_opt=module=$(MODULE) \
	--go-vtproto_out=. --go-vtproto_opt=module=$(MODULE),features=marshal+unmarshal+size

# The scenarios with real processes are behind a build tag, so that `go test ./...` does not link them.
TAGS     := -tags scenarios,pebblegozstd
MUTANTS  := -tags mutants,pebblegozstd
# Tests beyond the quick tier (integration/tier) print what they do, and never come from the cache.
FULL     := ASHLAR_TIER=full $(GO) test $(TAGS) -count=1 -v
RELEASE  := ASHLAR_TIER=release $(GO) test $(TAGS) -count=1 -v
FUZZED    = $(shell git grep -l '^func Fuzz' -- '*_test.go' | xargs -n1 dirname | sort -u)

.PHONY: help build install static dist site demo test ci full search release-check long race lint fmt api rules sim s3-tests mutants torture campaign races product promise \
	soak scale many powercut codes spec fuzz bench table peers integration outside faults partial links stops distance operator slips kubernetes browser sign-in screenshots vuln generate clean

help: ## list the targets
	@awk -F ':.*## ' '/^[a-z0-9-]+:.*## / { printf "  %-14s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)

build: ## compile everything; the command goes to bin/ashlar
	$(GO) build ./...
	$(GO) build $(FLAGS) -o $(BIN)/ashlar ./cmd/ashlar

install: ## install the command into Go's bin folder
	$(QUICK) $(GO) install -ldflags "-w $(STAMP)" ./cmd/ashlar

static: ## the command as it is released, for GOOS and GOARCH; it goes to BIN
	$(STATIC) $(GO) build -ldflags "-s -w $(STAMP)" -o $(BIN)/ ./cmd/ashlar

dist: ## archives, deb, rpm, images, the chart and checksums in dist/, for TARGETS (needs GNU tar, zip; images need buildah)
	$(STATIC) GO="$(GO)" NFPM=$(NFPM) VERSION="$(VERSION)" COMMIT="$(COMMIT)" IMAGE_PREFIX="$(IMAGE_PREFIX)" deploy/package/build "$(DIST)" $(TARGETS)

site: $(BIN)/site-tools/installed ## the manual and the help of all commands as a website in bin/site (needs Python)
	rm -rf $(BIN)/manual $(BIN)/site
	$(GO) run ./cmd/ashlar/manual $(BIN)/manual "$(VERSION)" ""
	$(BIN)/site-tools/bin/python deploy/site/build.py $(BIN)/manual/commands $(BIN)/site "$(REPOSITORY)" "$(or $(COMMIT),main)" "$(SITE_URL)"
	rm -r $(BIN)/manual

$(BIN)/site-tools/installed: deploy/site/requirements.txt
	python3 -m venv --clear $(@D)
	$(@D)/bin/pip install --quiet --disable-pip-version-check --no-compile --only-binary :all: --requirement $<
	touch $@

demo: ## the main job end to end: a cluster, real files in, the same files out
	$(QUICK) $(GO) run ./cmd/ashlar demo

# Many tests wait for timers, so more packages run at once than a small machine has cores.
test: ## the quick tier of the tests
	$(QUICK) $(GO) test -vet=off -p 4 ./...

ci: ## what every change must pass
	.ci/run

full: ## what must pass before an issue is resolved: a sample of the full tier, mutants, the race detector
	.ci/full

search: ## look for new failures for MINUTES (10): the whole full tier, fresh seeds, fuzzing, the race detector
	.ci/search $(MINUTES)

release-check: ## what must pass before figures in the docs are renewed; takes hours (root, TLA2TOOLS)
	.ci/figures

long: ## the random tests of the state at their full length
	$(RELEASE) -timeout 0 ./metaserver/state

race: ## the tier ci under the race detector
	ASHLAR_TIER=ci $(GO) test $(TAGS) -race ./...

lint: ## formatting, vet, staticcheck and actionlint
	@unformatted=$$($(GO) run $(GOFUMPT) -l $$(git ls-files '*.go' | grep -v -e '\.pb\.go$$' -e '/testdata/')); \
	if [ -n "$$unformatted" ]; then echo "run make fmt for:"; echo "$$unformatted"; exit 1; fi
	$(GO) vet $(TAGS) ./...
	$(GO) run $(STATICCHECK) $(TAGS) ./...
	cd $(PEERS) && $(GO) vet ./...
	$(GO) run $(ACTIONLINT) .github/workflows/*.yml

fmt: ## format every Go file
	$(GO) run $(GOFUMPT) -w $$(git ls-files '*.go' | grep -v -e '\.pb\.go$$' -e '/testdata/')

api: ## the exported names of the SDK's supported packages against those of the last release
	GOBIN=$(BIN) $(GO) install $(APIDIFF)
	$(GO) test -count=1 -v -timeout 0 -run TestExportedNames ./integration/released -apidiff $(BIN)/apidiff

rules: ## the house rules as tests
	$(GO) test -count=1 ./integration/rules

sim: ## the simulation of reclamation, SEEDS of them (2000), 500 with stripes, and the randomized tests of the core
	$(FULL) -timeout 2h -run TestSim ./integration/sim -sim.seeds $(SEEDS)
	$(FULL) -timeout 2h -run 'TestStripes|TestBornStripes|TestVerifiedStripes' ./integration/sim -sim.seeds 500
	$(FULL) -timeout 1h -run 'Random|Rapid|Twin|Crash' ./metaserver/... ./blockserver/...

s3-tests: ## Ceph's S3 tests against the gateway; SUITE is a clone of github.com/ceph/s3-tests
	$(FULL) -timeout 60m -run TestSuite ./integration/s3suite -suite=$(abspath $(SUITE)) -python=$(BIN)/s3-tests

mutants: ## leave out one rule at a time; the simulation and the scenarios have to notice each
	$(GO) test $(MUTANTS) -vet=all -count=1 -timeout 2h -run 'TestWhy|TestRule' ./metaserver/state ./metaserver/api ./metaserver/replica ./blockserver \
		./metaserver/replica/succession
	$(GO) test $(MUTANTS) -vet=all -count=1 -v -timeout 2h -run TestMutants ./integration/sim/...
	$(FULL) -p 1 -timeout 2h -run TestMutants ./integration/rights ./integration/mutants -mutants

torture: ## real processes under faults for MINUTES (10): first each fault, then two at once; what fails is kept in KEEP
	$(FULL) -timeout 0 -run TestTorture ./integration/torture -torture.minutes $(MINUTES) -torture.out $(KEEP)

campaign: ## RUNS (200) torture runs, ATONCE (2) at a time, through all failures; then the table of all that is kept in KEEP
	@status=0; $(FULL) -timeout 0 -run TestTorture ./integration/torture -torture.runs $(RUNS) -torture.at-once $(ATONCE) \
		-torture.through -torture.codes=$(CODES) -torture.seed $(SEED) -torture.from $(FROM) -torture.out $(KEEP) || status=$$?; \
	$(GO) run ./integration/torture/sum $(KEEP) && exit $$status

races: ## copies, replacements, deletes and their clean-up race for SECONDS (60) on real processes
	$(FULL) -timeout 0 -run TestRaceOfPutsAndDeletes ./integration -races.seconds $(SECONDS)

product: ## the whole product against a model: RUNS (200) seeds from SEED on, ATONCE (2) at a time
	$(FULL) -timeout 0 -run TestProduct ./integration/product -product.seed $(SEED) -product.seeds $(RUNS) -product.at-once $(ATONCE)

promise: ## take away what `status` says that a cluster survives: RUNS (200) seeds from SEED on, ATONCE (2) at a time (root)
	$(FULL) -timeout 0 -run TestStatusPromise ./integration/product -product.seed $(SEED) -product.seeds $(RUNS) -product.at-once $(ATONCE)

soak: ## a year of life in SOAK (1h): mixed load, an upgrade and failures; the charts go to bin/soak.html
	mkdir -p $(BIN) && clients=$$(.ci/tools full) && ASHLAR_S3_CLIENTS=$$clients $(RELEASE) -timeout 0 -run TestSoak ./integration/soak -soak.for $(SOAK) -soak.page $(BIN)/soak.html

scale: ## full sizes, with their times: cp and mv of 10 GiB and of 100,000 objects, 10,000 parts, rclone with the Go tree, 5,000 slow downloads, a second site, ten million blocks
	$(RELEASE) -timeout 30m -run TestKillLeaderWithin ./integration
	$(RELEASE) -timeout 30m -run 'TestManyParts|TestReadParts|TestPrograms/^rclone$$' ./client/s3
	$(RELEASE) -timeout 3h ./integration/sites ./cmd/internal/copy/replicate
	$(RELEASE) -timeout 30m -run TestSlowViewers ./cmd/internal/server/gateway
	$(RELEASE) -timeout 3h -v -run TestGrowth ./cmd/internal/recovery/backup
	$(RELEASE) -timeout 3h -run 'TestMemory|TestSpeedBesideRclone|TestYear' ./cmd/internal/copy/export ./integration/exports

many: ## one cluster of OBJECTS (10000000) gains metaservers, is restored and loses half, under writes; takes hours, and about 12 kB of TMPDIR for each object
	$(RELEASE) -timeout 0 -run TestManyObjects ./integration/costs -many.objects $(OBJECTS)

codes: ## erasure coding at full size: every loss of three nodes, space and traffic, the same files in MinIO, 20 power cuts
	$(RELEASE) -timeout 3h -run 'TestAnyThreeNodes|TestCodeCosts|TestCutByContent|TestPowerCutWhileCoding' ./integration -powercut.cuts 20
	$(RELEASE) -timeout 30m -run TestCodeCostsLink ./integration/faults

powercut: ## cut the power of a cluster and of `ashlar server` CUTS (4) times under puts, replacements and deletes (root, ext4, XFS)
	$(FULL) -timeout 30m -run 'TestPowerCut$$|TestPowerCutWhileWritingStripes' ./integration ./integration/server -powercut.cuts $(CUTS)

spec: ## model-check the TLA+ specification (needs Java, and TLA2TOOLS=path of tla2tools.jar)
	docs/internals/spec/check

# `go test -fuzz` would link a package again for each of its targets.
# Without a limit of its own, minimizing one new input takes a minute, or half of a FUZZTIME that counts runs.
fuzz: ## every fuzz target of the folders FUZZED (all) for FUZZTIME (10s) each
	@set -e; cache=$$($(GO) env GOCACHE)/fuzz/$(MODULE); for dir in $(FUZZED); do \
		binary=$(BIN)/fuzz/$$dir.test; $(GO) test -c -vet=off -ldflags=-w -fuzz . -o $$binary ./$$dir; \
		for target in $$(grep -ho '^func Fuzz[A-Za-z0-9_]*' $$dir/*_test.go | cut -d' ' -f2); do \
			echo "$$dir $$target"; \
			(cd $$dir && $$binary -test.run '^$$' -test.fuzz "^$$target\$$" -test.fuzztime $(FUZZTIME) -test.fuzzminimizetime 100x -test.fuzzcachedir $$cache/$$dir); \
		done; \
		rm $$binary; \
	done

bench: build ## measure six processes on loopback, and the machine in the same run
	$(BIN)/ashlar bench --spawn --limits

table: ## Ashlar, MinIO and SeaweedFS through S3, side by side; takes hours, or minutes with TABLE=--short
	$(GO) build $(FLAGS) -o $(BIN)/ ./cmd/ashlar ./cmd/internal/bench/table
	tools=$$(.ci/tools table) && PATH="$$tools:$$PATH" $(BIN)/table --ashlar $(BIN)/ashlar $(TABLE)

peers: ## compile the command that measures etcd and SeaweedFS for `ashlar bench --compare`
	cd $(PEERS) && $(GO) build -o $(BIN)/peers .

integration: ## scenarios with real processes, the long ones too
	$(FULL) -timeout 1h ./integration/...

outside: ## what a user does: install the command and the SDK outside this folder, and follow the README and the first pages
	$(FULL) -timeout 30m ./integration/install

faults: ## every fault alone on real processes, for minutes (some need root, nftables, strace)
	$(FULL) -timeout 1h ./integration/faults

partial: ## half-broken disks, DNS and clocks in every layout; ONLY=3x1/dns-away chooses scenarios (root)
	$(RELEASE) -timeout 2h -run '$(if $(ONLY),TestHalfBroken/$(ONLY),TestHalfBroken|TestLoad)' ./integration/partial

links: ## network faults: LINKS (100) drawn from SEED on, SITES (4) at a time; ONLY=3x1/link-all-both-large/leader names some instead (root)
	$(RELEASE) -timeout 0 -run TestBadLinks ./integration/partial -links.seed $(SEED) -links.seeds $(LINKS) -links.only '$(ONLY)' \
		-partial.at-once $(SITES)

stops: ## stop what may stop, while a link is broken or a node is down: LINKS (100) seeds from SEED on, SITES (4) at a time (root)
	$(RELEASE) -timeout 0 -run TestPromisesAreKept ./integration/partial -promises.seed $(SEED) -promises.seeds $(LINKS) -partial.at-once $(SITES)

distance: ## one cluster over three distant sites: linearizable histories, round trips, doctor and its page (root)
	clients=$$(.ci/tools full) && ASHLAR_S3_CLIENTS=$$clients $(FULL) -timeout 1h -parallel $(SITES) ./integration/distance

operator: ## a scripted operator follows `ashlar doctor` after random accidents: INCIDENTS (50) from SEED on in each of DEPLOYMENTS (server,roles), SITES (4) at a time (root)
	$(RELEASE) -timeout 0 -run TestRandomIncidents ./integration/partial -operator.seed $(SEED) -operator.seeds $(INCIDENTS) \
		-operator.deployments $(DEPLOYMENTS) -partial.at-once $(SITES)

slips: ## an operator mistypes each line of the deployment and recovery pages under systemd: STORIES (5) seeds from SEED on; CHAPTERS chooses some (root)
	$(if $(filter-out 0,$(SEED)),ASHLAR_SEED=$(SEED)) $(RELEASE) -timeout 0 -run TestSlips ./integration/dist -slips.seeds $(STORIES) -slips.chapters '$(CHAPTERS)'

kubernetes: ## the chart under a real kubelet: lost nodes, volumes and quorums, scaling, an upgrade and a rollback (root)
	clients=$$(.ci/tools full) && ASHLAR_S3_CLIENTS=$$clients $(RELEASE) -timeout 2h ./integration/kubernetes

browser: ## the console and a website in headless Chromium; with ASHLAR_TIER=full also 200 MB, a drain and a restore of 100,000 objects
	tools=$$(.ci/tools browser) && $(GO) test $(TAGS) -count=1 -v -timeout 20m -run "TestStory|TestWebsite|TestAttack|TestMovingBucket|TestLargeRestore|TestSlips|TestShareBehindAProxy" ./integration/browser -tools "$$tools"

sign-in: ## Chromium signs in at a real Keycloak (Maven, Java)
	tools=$$(.ci/tools browser) && keycloak=$$(.ci/tools keycloak) && $(RELEASE) -run TestKeycloak ./integration/browser -tools "$$tools" -keycloak "$$keycloak"

screenshots: ## the pictures of the console in the README and the manual
	tools=$$(.ci/tools browser) && $(GO) test $(TAGS) -count=1 -v -timeout 20m -run TestScreenshots ./integration/browser -tools "$$tools" -screenshots $(CURDIR)/docs/images

vuln: ## known vulnerabilities in what we build
	$(GO) run $(GOVULNCHECK) ./...

generate: ## the assembly for MD5, and protobuf code from the .proto files (needs protoc)
	$(GO) run ./client/s3/internal/md5lanes/gen >client/s3/internal/md5lanes/compress_amd64.s
	$(GO) build -o $(BIN)/ google.golang.org/protobuf/cmd/protoc-gen-go github.com/planetscale/vtprotobuf/cmd/protoc-gen-go-vtproto
	$(PROTOC) -I protocol/pb protocol/pb/*.proto
	$(PROTOC) -I protocol/pb -I metaserver/state/record metaserver/state/record/*.proto

clean: ## remove what was built
	rm -rf $(BIN) $(CURDIR)/dist
