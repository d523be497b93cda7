# Every go command needs -checklinkname=0: giouring pulls syscall.munmap by linkname
# (docs/decisions/0001-giouring-linkname.md). With -trimpath for all of them, programs and tests share what is
# compiled, and so do clones. No cgo: one static binary.
export GOFLAGS := -trimpath -ldflags=-checklinkname=0
export CGO_ENABLED := 0

# The standard library is part of the program, and so are its vulnerabilities. An older go command fetches this
# release like a module (docs/decisions/0060-toolchain.md).
GO_LEAST := go1.27.5
ifneq ($(GO_LEAST),$(firstword $(shell { echo $(GO_LEAST); go env GOVERSION; } | sort -V)))
ifeq ($(GO_LEAST),$(shell GOTOOLCHAIN=$(GO_LEAST) go env GOVERSION))
export GOTOOLCHAIN := $(GO_LEAST)
else
$(warning $(GO_LEAST) cannot be fetched. An older Go may put known vulnerabilities into the programs: see make lint)
endif
endif

STATICCHECK := honnef.co/go/tools/cmd/staticcheck@v0.8.2
GOVULNCHECK := golang.org/x/vuln/cmd/govulncheck@v1.11.0
VULNDB := golang.org/x/vulndb
NFPM ?= go run github.com/goreleaser/nfpm/v2/cmd/nfpm@v2.49.1
# make dist, make packages: for which processors.
ARCHS ?= amd64 arm64

# Arguments of `make run`, say ARGS="--data /tmp/x --cores 1".
ARGS ?=
# Packages under test at the same time: they start brokers, and the brokers share the machine.
# Many tests wait for a timeout, so in make test two packages leave two processors idle for a third of the time.
test: JOBS ?= 3
test-stalled race cover: JOBS ?= 2
# Begun first, so that it does not run alone at the end.
LONGEST := ./test/broker
# make chaos: the fault (kill, power, eio, enospc, recreate, storm, large), how often, and the engine
# (uring, epoll, both in alternation). make soak: for how many minutes.
F ?= kill
N ?= 100
IO ?= both
MIN ?= 10
# make txn-check: how often the broker is killed; make chaos-cluster: how many runs.
RUNS ?= 46
# make sim: how many seeds; make sim-replay: which one; make mutants: how many at most.
SEEDS ?= 1000
SEED ?= 1
BUDGET ?= 1000
# make fuzz: how long each target runs.
FUZZTIME ?= 10s

.DEFAULT_GOAL := help
.PHONY: bench-overload bench-codecs cluster compat-cluster chaos-cluster bench-failover bench-cluster
.PHONY: help build run test picture lint compat compat-frameworks race cover fuzz sim sim-replay mutants chaos txn-check diff-kafka acl-diff corrupt soak bench-produce bench-fetch bench-e2e bench-txn bench-groups bench-cold bench-memory bench-steady bench-fresh bench-floor bench-validation bench-partitions bench-restart bench-kafka bench-engines clean

help: ## show this list
	@grep -hE '^[a-z0-9 -]+:.*## ' $(MAKEFILE_LIST) | \
		awk -F ':.*## ' '{n = split($$1, t, " "); for (i = 1; i <= n; i++) printf "  make %-16s %s\n", t[i], $$2}'

build: ## build bin/millrace and bin/loadgen
	go build -o bin/ ./cmd/...

run: build ## build and start the broker: Kafka on 127.0.0.1:9092, admin on 127.0.0.1:9644, data in ./data
	@exec ./bin/millrace serve $(ARGS)

cluster: build ## start three brokers on this machine, and say how to use, kill and restart them
	@go run ./bench/cluster up

test: build ## format, vet, house rules, unit tests, simulation, commands of the pages, real Go clients
	@bad=$$(gofmt -l $$(git ls-files '*.go' 2>/dev/null || find . -name '*.go')); \
		if [ -n "$$bad" ]; then echo "gofmt -w these:"; echo "$$bad"; exit 1; fi
	go vet ./...
	go test -vet=off -count=1 -p $(JOBS) -timeout 15m $(LONGEST) ./...
	NOBUILD=1 ./test/compat/run.sh -only franz-go,sarama,kafka-go

.PHONY: kafka-jars
kafka-jars: ## fetch Apache Kafka by Maven: make test then also compares request shapes and compaction with its own
	mvn -q -B -f bench/kafka/pom.xml dependency:copy-dependencies -DoutputDirectory="$(CURDIR)/.cache/kafka-4.3.1/libs"

.PHONY: dist packages site test-deploy
dist: ## both programs for each of ARCHS, in bin/linux-ARCH: what images and packages are made of
	for arch in $(ARCHS); do GOOS=linux GOARCH=$$arch go build -o bin/linux-$$arch/ ./cmd/... || exit; done

packages: build dist ## Debian and RPM packages with unit, manual pages and completions, in bin/packages
	NFPM="$(NFPM)" examples/deploy/package/build.sh $(ARCHS)

python-tools = python3 -m venv .cache/tools && .cache/tools/bin/pip install -q -r $(1)/requirements.txt

site: ## the documentation as a static site in .cache/site/html (needs Python and npm)
	$(call python-tools,docs/site)
	.cache/tools/bin/python docs/site/build.py

test-deploy: packages site ## packages, images, manifests, unit and seccomp profile (needs root and what test/deploy/doc.go lists)
	$(call python-tools,test/deploy)
	go test -count=1 -tags deploy -exec 'unshare --net' ./test/deploy

picture: ## draw the packages in docs/ARCHITECTURE.md from their imports
	go test ./internal/tidy -run TestPicture -rewrite

lint: ## go vet, staticcheck, govulncheck
	go vet ./...
	go run $(STATICCHECK) ./...
	@out=$$(go run $(GOVULNCHECK) ./... 2>&1); code=$$?; echo "$$out"; \
		case "$$out" in *"fetching vulnerabilities"*) ;; *) exit $$code;; esac; \
		db=$$(go list -m $(VULNDB)@latest | tr ' ' @) && go mod download "$$db" || exit; \
		echo "govulncheck: its database cannot be reached; taking the reports in $$db, and none of later"; \
		go run $(GOVULNCHECK) -db "file://$$(go list -m -f '{{.Dir}}' "$$db")/data/osv" ./...

compat: build ## install foreign Kafka clients, run them and the examples against a fresh broker
	./test/compat/run.sh

compat-cluster: build ## the same clients against three brokers that are restarted one after the other
	./test/compat/run.sh -broker cluster

compat-frameworks: build ## Kafka Connect, MirrorMaker, Flink, Spark, Debezium (needs PostgreSQL): killed, compared
	./test/compat/run.sh -only connect,mirror-maker,flink,spark,debezium

.PHONY: compat-upstream
compat-upstream: build ## Apache Kafka's own integration tests of clients, tools, Streams, Connect and requests (ONLY=regex of classes)
	./test/upstream/run.sh '$(ONLY)'

.PHONY: test-console
test-console: ## the console in headless Chromium, and what it costs (SHORT=1: smaller, and no time is judged)
	./test/console/run.sh $(if $(SHORT),-short -run Browser,-run 'Browser|Cost')

.PHONY: test-stalled
test-stalled: build ## unit tests of PKGS on a machine that keeps standing still: finds those that trust a clock (needs root)
	./test/stall.sh go test -count=1 -p $(JOBS) -timeout 20m $(or $(PKGS),./...)

.PHONY: test-settings
test-settings: ## the broker with settings at their extremes, one at a time, beside all kinds of clients
	go test -count=1 -timeout 30m -parallel 8 -tags settings -run TestExtremeSettings ./test/broker

.PHONY: test-kernel
test-kernel: build ## what leans on the kernel, under another Linux with cgroup v2 (KERNEL=a package of Debian, FS=xfs; needs QEMU)
	TESTED_PROGRAM="$(CURDIR)/bin/millrace" go test -count=1 -p 1 -timeout 30m -exec "$(CURDIR)/test/kernel.sh" \
		-run 'Mapped|Limit|Queued|Pages|SocketsInACgroup|Reclaim|Removal|WithoutReading|WithoutRings|OfTheTail|StartProduceStop' \
		./netio ./internal/vfs ./test/broker

race: ## unit tests under the race detector (needs a C compiler)
	CGO_ENABLED=1 go test -race -count=1 -p $(JOBS) -timeout 20m $$(go list ./... | grep -vE '/(internal/sim|segment)$$')
	CGO_ENABLED=1 go test -race -count=1 -p $(JOBS) -timeout 20m -short ./internal/sim ./segment # a seed runs in one goroutine

cover: ## unit tests with coverage; report in .cache/cover.html
	@mkdir -p .cache
	go test -count=1 -p $(JOBS) -timeout 15m -coverprofile=.cache/cover.out -coverpkg=./... ./...
	go tool cover -html=.cache/cover.out -o .cache/cover.html
	@go tool cover -func=.cache/cover.out | tail -n 1

fuzz: ## every fuzz target for FUZZTIME each
	@set -e; for file in $$(grep -lE '^func Fuzz' -r --include='*_fuzz_test.go' --include='*_test.go' . | sort -u); do \
		for target in $$(grep -oE '^func Fuzz[A-Za-z0-9_]*' $$file | cut -c6-); do \
			echo "== $$file $$target"; \
			go test -run='^$$' -fuzz="^$$target\$$" -fuzztime=$(FUZZTIME) ./$$(dirname $$file); \
		done; \
	done

sim: ## seeded simulation of disk, network, clocks and crashes: SEEDS of each scenario
	go run ./test/sim -seeds $(SEEDS)

.PHONY: sim-small
sim-small: ## the same with small limits, so that a few logs meet what thousands do (ARGS="-replay n": one seed)
	go run ./test/sim/small .cache/small
	go run -overlay .cache/small/overlay.json ./test/sim -seeds $(SEEDS) $(ARGS)

sim-replay: ## one seed of the simulation, twice, with its trace: SEED=n
	go run ./test/sim -replay $(SEED)

mutants: ## deliberately wrong variants of the code: the simulation must catch each
	go run -tags mutants ./test/sim -mutants -budget $(BUDGET)

chaos: build ## faults against the real broker: F=kill, power, eio, enospc, recreate, storm or large, N=100
	go run ./test/chaos -f $(F) -n $(N) -io $(IO) -bin bin/millrace
	$(if $(filter power,$(F)),go run ./test/chaos -f power -n 40 -io $(IO) -mutant)
	$(if $(filter eio,$(F)),go run ./test/chaos -f eio -n 6 -fs ext4 -io $(IO) -mutant)

chaos-cluster: build ## RUNS times 30 s of faults against three brokers in network namespaces (needs root and kcat)
	go run ./test/chaos -f cluster -n $(RUNS) -io $(IO) -bin bin/millrace

txn-check: ## transactions while the broker is killed RUNS times, in each of their states (IO=uring, epoll): none lost, torn, doubled or seen too early
	go run ./test/txn -n $(RUNS) -io $(IO) -v

.PHONY: quota-check
quota-check: ## 50 clients share each quota on 4 cores: within 10 % of it over ten seconds
	go test -count=1 -v -tags quotas -run TestQuotasMeasured ./test/broker

diff-kafka: build ## ask a real Apache Kafka anew what test/diff has recorded, and Millrace the same (PEER_ADDR=HOST:PORT: that Kafka)
	go run ./test/diff -kafka $(or $(PEER_ADDR),start) -bin bin/millrace

.PHONY: diff-random diff-restarts
diff-random: build ## N random sequences of requests of each kind, from SEED on, at a real Apache Kafka and at Millrace (CLUSTER=1: three of each)
	go run ./test/diff -kafka $(or $(PEER_ADDR),start) -bin bin/millrace -random $(N) -seed $(SEED) $(if $(CLUSTER),-cluster)

diff-restarts: build ## the same at a broker that is killed between requests (CLUSTER=1: three, whose leaders change) and at one that is not
	go run ./test/diff -restarts -bin bin/millrace -random $(N) -seed $(SEED) $(if $(CLUSTER),-cluster)

acl-diff: build ## a million sets of ACLs against Kafka's authorizer, and every API under every grant against a real Kafka
	go run ./test/acldiff -bin bin/millrace

corrupt: build ## N damages (flipped bits, cuts, losses) of data at rest or in use: found, or harmless, never served
	go run ./test/corrupt -n $(N) -bin bin/millrace

.PHONY: hostile
hostile: build ## slow clients, floods and bombs beside honest clients; the tests of known vulnerabilities fail on their mutants
	go test -count=1 -v -timeout 20m -tags mutants ./test/hostile
	go run ./test/hostile

soak: build ## mixed load and clean restarts for MIN minutes: nothing is lost, nothing grows
	go run ./test/chaos -f soak -n $(MIN) -io $(IO) -v -bin bin/millrace

bench-produce bench-fetch bench-e2e bench-txn bench-cold bench-memory bench-steady bench-fresh bench-floor bench-overload bench-codecs: build ## beside a real Apache Kafka (KAFKA=0: without; BEFORE=another build of millrace)
	go run ./bench $(@:bench-%=%)

bench-failover: build ## for how long acks=all stops when a leader is killed, paused, cut off: N times each, KAFKA=3 for Kafka (needs root)
	go run ./bench/cluster -n $(N) -kafka $(or $(KAFKA),3) failover

bench-cluster: build ## three replicas beside three nodes of Apache Kafka (KAFKA=0: without); idle partitions; a large snapshot
	go run ./bench/cluster -kafka $(or $(KAFKA),1) throughput
	go test -run '^$$' -bench Snapshot ./raftmeta/controller

.PHONY: bench-tls
bench-tls: build ## CPU per GB and per handshake of TLS beside Apache Kafka; ACLs and quotas on against off (QUICK=1: five minutes)
	go run ./bench tls

.PHONY: bench-builds
bench-builds: build ## produce and fetch against BEFORE=another build of millrace, interleaved: for differences of a few percent
	@test -n "$(BEFORE)" || { echo "which build? make bench-builds BEFORE=path/to/millrace"; exit 2; }
	go run ./bench builds

bench-validation: build ## what produce.validation costs (BEFORE=another build of millrace)
	go run ./bench validation

bench-partitions bench-groups bench-restart: build ## what many partitions and members cost; how long a start takes (KAFKA=0: without Kafka)
	go run ./bench $(@:bench-%=%)

bench-kafka: build ## the side by side of record with Apache Kafka, hours, resumable (CORE=1: an hour, QUICK=1: ten minutes)
	go run ./bench kafka

bench-engines: build ## io_uring against epoll in the same binary (CORE=1, QUICK=1)
	go run ./bench engines

clean: ## remove what builds and runs left behind, data excepted
	rm -rf bin .cache
	go clean -testcache
