# `make` builds a release. `make help` lists all other targets.

CARGO ?= cargo
TARGET_DIR := $(or $(CARGO_TARGET_DIR),target)
QUORID := $(TARGET_DIR)/release/quorid
JOBS ?= $(shell nproc)
# Python scripts import the package testkit from here.
export PYTHONPATH := $(CURDIR)/tests

# All unoptimised builds select the whole workspace and a target with dev-dependencies, as `cargo test --workspace` does.
# So Cargo enables the same features for each of them, and compiles every crate once.
BUILD := $(CARGO) build --locked --workspace --example bare_log
TEST := $(CARGO) test --locked --workspace

# Profile of the simulation and the torture: sim, which is optimised, or dev, which shares its crates with `make build`.
SIM_PROFILE ?= sim
SIM := $(TARGET_DIR)/$(SIM_PROFILE:dev=debug)
# Size of `make sim`: the number of failovers, and the number of seeds that are run twice to compare their traces.
SIM_FAILOVERS ?= 2000
SIM_TWICE ?= 20
# Options of the sweep. With --all-kinds, it fails unless each kind of fault has happened, which needs many failovers.
SIM_SWEEP ?= --all-kinds
# Number of seeds for the simulation of backups.
SIM_BACKUPS ?= 100
# Number of power cuts in the simulation of the storage.
STORAGE_CUTS ?= 1000
# Seed of `make long-tests` and `make flips`. It is random, unless it is given to repeat a run.
SEED := $(shell od -An -N4 -tu4 /dev/urandom | tr -d ' ')
LONG := PROPTEST_RNG_SEED=$(SEED) QUORID_TEST_SEED=$(SEED) QUORID_TEST_KILLS=20 QUORID_TEST_FLIPS=12 \
	QUORID_TEST_OLD_PASSWORDS=30 QUORID_TEST_TRIES=100 QUORID_TEST_SYNCS=12
# Duration of each fuzz target, in seconds.
FUZZ_SECONDS ?= 1800

# Options for `make bench`, such as `--output json`, and another quorid program to compare with.
BENCH ?=
AGAINST ?=

# Options for `make torture` and `make hosts-torture`: the number of faults of each kind, and the sizes of the other
# tests.
TORTURE ?= --kills 20 --all-killed 3 --stops 10 --sync-errors 3 --slow-syncs 3 --full-disks 3 \
	--numbers 100000 --numbers-kills 20 --changes 100000 --changes-kills 20
HOSTS_TORTURE ?= --cuts 10
# Options for `make timing` and `make hosts-timing`. HOSTS_SETTINGS are lines for the servers' quorid.toml.
TIMING ?= --gaps 50 --calm 60
HOSTS_TIMING ?= --gaps 10
HOSTS_SETTINGS ?=

.DEFAULT_GOAL := release
.PHONY: release build demo cluster test console-test ldap-client hosts-demo docker-demo surface reference sim-build sim \
	sim-runs planted-bugs torture hosts-torture flips old-passwords long-tests timing hosts-timing fuzz proof image \
	deb tarball packages reproducible check rustdoc lint fix bench figures docs whitepaper video video-short \
	video-check clean help

release: ## Build the release: target/release/quorid (the default)
	$(CARGO) build --release

build:
	$(BUILD) --bin quorid

demo: build ## Show how three servers lose the leader and a follower, but no account
	$(TARGET_DIR)/debug/quorid demo --tour --samples samples/accounts.csv

cluster: build ## Run three servers on this machine until Ctrl-C, with the console, an app and LDAP
	$(TARGET_DIR)/debug/quorid demo

test: ## Run the Rust tests, with cargo-nextest where it is installed
	@if $(CARGO) nextest --version >/dev/null 2>&1; then \
		echo "Test runner: cargo-nextest (examples in the documentation: cargo test)"; \
		$(TEST) --doc && $(CARGO) nextest run --locked --workspace; \
	else \
		echo "Test runner: cargo test (cargo-nextest is not installed)"; \
		$(TEST); \
	fi

# Runs a suite of tests/suites.toml. docs/testing.md lists the variables that suites read.
%-test: build
	QUORID=$(TARGET_DIR)/debug/quorid tests/run --strict $*

console-test: console-pages-test factors-test daily-work-test admin-tasks-test languages-test ## Run the five suites of the web console

ldap-client:
	$(BUILD) --bin with-ldap3

hosts-demo: build ## Run the demonstration on three hosts made of namespaces, with cut networks (needs root)
	QUORID=$(TARGET_DIR)/debug/quorid deploy/hosts/demo.sh

docker-demo: ## Run the demonstration in three containers (needs Docker and Docker Compose)
	deploy/docker/demo.sh

surface: ## Record what is new in the public interface: compatibility/surface
	UPDATE_SURFACE=1 $(TEST) --lib --test commands surface

reference: ## Write the generated pages and tables of the manual: commands, JSON routes, presets, settings, attributes, metrics
	UPDATE_REFERENCE=1 $(TEST) --lib tests::reference::

sim-build:
	$(BUILD) --profile $(SIM_PROFILE) --bin quorid-sim --bin quorid-torture

sim: sim-runs planted-bugs ## Simulate clusters whose power, network and disks fail (builds for minutes)

sim-runs: sim-build
	$(SIM)/quorid-sim check-determinism --seeds 1..$(SIM_TWICE) --jobs $(JOBS)
	$(SIM)/quorid-sim sweep --seeds 1..$(SIM_FAILOVERS) --failovers $(SIM_FAILOVERS) $(SIM_SWEEP) \
		--jobs $(JOBS)
	$(SIM)/quorid-sim check-determinism --backups --seeds 1..$(SIM_TWICE) --jobs $(JOBS)
	$(SIM)/quorid-sim sweep --backups --seeds 1..$(SIM_BACKUPS) $(SIM_SWEEP) --jobs $(JOBS)
	$(SIM)/quorid-sim storage --cuts $(STORAGE_CUTS) --jobs $(JOBS)

planted-bugs: sim-build ## Check that the simulation finds the bugs that are planted for it
	$(SIM)/quorid-sim mutants --seeds 1..200 --jobs $(JOBS)
	$(SIM)/quorid-sim storage-mutants --cuts 1000 --jobs $(JOBS)

torture: build sim-build ## Test real servers with kills, stops and failing disks (full disks need root)
	$(SIM)/quorid-torture --program $(TARGET_DIR)/debug/quorid $(TORTURE)

hosts-torture: build sim-build ## Test real servers with cut networks, on hosts made of namespaces (needs root)
	QUORID=$(TARGET_DIR)/debug/quorid deploy/hosts/stage.sh \
		'log_keep_entries = 1000000000' 'snapshot_after_entries = 1000000000' -- \
		$(SIM)/quorid-torture $(HOSTS_TORTURE)

flips: build ## Flip 1,000 bits on the disks of real servers, which then lead
	QUORID_TEST_SEED=$(SEED) QUORID_TEST_FLIPS=1000 $(TEST) --test failures -- --ignored --nocapture a_bit_that_flips

timing: release sim-build ## Measure gaps in writes, and count unnecessary elections (needs strace)
	$(SIM)/quorid-torture --program $(QUORID) $(TIMING)

hosts-timing: release sim-build ## Measure gaps in writes when the leader's network is cut (needs root)
	QUORID=$(QUORID) deploy/hosts/stage.sh $(HOSTS_SETTINGS) -- $(SIM)/quorid-torture $(HOSTS_TIMING)

fuzz: ## Fuzz every decoder, FUZZ_SECONDS for each target (needs g++ and zstd)
	fuzz/run.sh --seconds $(FUZZ_SECONDS)

old-passwords: build ## Change a password 1,000 times while leaders are killed, and try the old one everywhere
	QUORID_TEST_OLD_PASSWORDS=1000 $(TEST) --test failures -- --nocapture an_old_password

long-tests: ## Run the tests of `make test` with new seeds and more repetitions, and the slow ones
	@echo "SEED=$(SEED)"
	$(LONG) $(MAKE) --no-print-directory test
	# The skipped tests have suites of their own.
	$(LONG) $(TEST) --no-fail-fast --test commands --test client_port --test failures -- --ignored \
		--skip account_invitations:: --skip balancer:: --skip reverse_proxies:: --skip cuts:: --skip upgrade::

proof: long-tests one-machine-test sim torture hosts-torture flips old-passwords fuzz ## All of the proof, for hours: see docs/testing.md (needs root and Docker)

image: ## Build the container image quorid:latest from a static release
	deploy/docker/image.sh

deb: ## Build a Debian package of a static release: target/packages
	deploy/packages/build.sh deb

tarball: ## Build an archive of a static release for any Linux: target/packages
	deploy/packages/build.sh tarball

packages: ## Build the Debian package, the archive and the image as a file: target/packages (needs buildah)
	deploy/packages/build.sh deb tarball image

reproducible: ## Build the packages twice, in two directories, and compare them
	deploy/packages/reproducible.sh

check: lint ## Check format, lints, links, licences and samples; changes no source
	$(CARGO) fmt --all --check
	$(CARGO) clippy --locked --workspace --all-targets -- -D warnings
	cd fuzz && $(CARGO) fmt --all --check
	# The fuzz targets have a lock file of their own, which must follow the dependencies of the crates.
	cd fuzz && $(CARGO) tree --locked --depth 0
	# New advisories appear without a change here, so only `make deny-test` checks them.
	@if $(CARGO) deny --version >/dev/null 2>&1; then \
		echo "$(CARGO) deny check bans licenses sources"; $(CARGO) deny check bans licenses sources; \
	else \
		echo "Skipped: licences (cargo-deny is not installed)"; \
	fi
	deploy/hosts/check.sh
	@if python3 --version >/dev/null 2>&1; then \
		echo "python3 samples/make.py --check" && python3 samples/make.py --check && \
		echo "python3 tools/site/check.py" && python3 tools/site/check.py && \
		echo "python3 tools/figures/draw.py --check" && python3 tools/figures/draw.py --check && \
		echo "python3 tools/benchmarks/tests.py" && python3 tools/benchmarks/tests.py && \
		echo "python3 tools/video/tests.py" && python3 tools/video/tests.py; \
	else \
		echo "Skipped: whether samples/ and figures are up to date, links of the documentation, the tests of tools/benchmarks and tools/video (python3 is not installed)"; \
	fi

rustdoc: ## Build the Rust API documentation, and fail on warnings
	# Include the examples. Then cargo uses the same dependencies as for clippy, and need not build them again.
	RUSTDOCFLAGS="-D warnings" $(CARGO) doc --locked --workspace --no-deps --lib --bins --examples

# Exit code 77 means that a linter cannot run here, and 127 that there is no python3. Both print the reason.
lint: ## Lint the Python and shell files that are not in tools/lint/older-files.txt (needs Python 3.11 and shellcheck)
	@failed=0; for language in shell python; do \
		python3 tools/lint/check.py $$language || case $$? in \
			77 | 127) echo "Skipped: lints of newer $$language files (see above)" ;; \
			*) failed=1 ;; \
		esac; \
	done; exit $$failed

fix: ## Format the code, and apply the fixes that clippy offers
	$(CARGO) clippy --workspace --all-targets --fix --allow-dirty --allow-staged
	$(CARGO) fmt --all
	cd fuzz && $(CARGO) fmt --all

bench: release ## Measure three servers on this machine, or this build and another one: AGAINST=PROGRAM
	$(if $(AGAINST),tools/benchmarks/versions.sh $(AGAINST) $(QUORID),$(QUORID) demo --bench) $(BENCH)

# The figures are those of the packages, which are linked with fat LTO.
figures: export CARGO_PROFILE_RELEASE_LTO = fat
figures: release ## Measure the table of docs/benchmarks.md, and redraw the figures (needs root and an idle machine)
	$(CARGO) build --locked --release -p quorid-lab --example peers
	python3 tools/figures/measure.py $(QUORID)
	python3 tools/figures/draw.py

docs: ## Make the documentation as a site with a search: target/site/index.html (needs Python 3)
	python3 tools/site/make.py

whitepaper: ## Typeset docs/whitepaper.md: target/whitepaper.pdf, two pages (needs Python 3)
	python3 tools/whitepaper/make.py

video: ## Make the demonstration video, docs/video, from new runs (needs root, Docker and more)
	python3 tools/video/make.py

video-short: ## Make one chapter of it: target/video/leader_killed.mp4 (needs root and ffmpeg)
	python3 tools/video/make.py --chapter leader_killed

video-check: ## Check docs/video/quorid.mp4: length, sound, captions, words
	python3 tools/video/check.py

clean: ## Remove everything that was built
	$(CARGO) clean
	cd fuzz && $(CARGO) clean --target-dir target
	rm -f clients/python/src/quorid/v1/*_pb2.py* clients/python/src/quorid/v1/_[a-z]*.py

DAILY := demo cluster test check fix release
DESCRIBE := awk -F ':.*\#\# ' '/^[a-z-]+:.*\#\# / { printf "  make %-19s%s\n", $$1, $$2 }'

help: ## List what make can do
	@echo 'Every day:'
	@for target in $(DAILY); do grep "^$$target:" Makefile; done | $(DESCRIBE)
	@printf '\nTest suites (docs/testing.md says when to run them):\n'
	@printf '  make %-19s%s\n' NAME-test 'Run a suite of `tests/run --list`'
	@grep -E '^[a-z-]+-tests?:' Makefile | $(DESCRIBE)
	@printf '\nOthers:\n'
	@grep -vE -e '^[a-z-]+-tests?:' $(DAILY:%=-e '^%:') Makefile | $(DESCRIBE)
