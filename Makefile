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
# Number of power cuts in the simulation of the storage.
STORAGE_CUTS ?= 1000
# Seed of `make long-tests` and `make flips`. It is random, unless it is given to repeat a run.
SEED := $(shell od -An -N4 -tu4 /dev/urandom | tr -d ' ')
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

# Options for `make api-test`, such as `kills --kills 20`.
API_TEST ?=

# Options for `make deliveries-test`, such as `kills --kills 20 --changes 10000`.
DELIVERIES_TEST ?=

# Folder for screenshots. With it, `make console-pages-test` checks each page on four screens instead of one.
PICTURES ?=

# Released version at which `make upgrade-test` starts, such as 0.1.0. The default is the last one.
UPGRADE_FROM ?=

# Filters for the test names in `make released-test`, such as `apply:: saml-test`.
RELEASED_TEST ?=

# Build that `make package-test` packs: dev, or release.
PACKAGE_PROFILE ?= dev

# Documentation pages whose commands `make hosts-test` runs. They are marked with a comment, and need no containers.
DOCKER_PAGES := docs/operations/docker.md
PAGES ?= $(filter-out $(DOCKER_PAGES),$(shell grep -l '^<!-- page: [^h]' docs/operations/*.md docs/integrations/README.md))

.DEFAULT_GOAL := release
.PHONY: release build demo cluster test hosts-demo hosts-test balancer-test docker-demo docker-test one-machine-test monitor-test ldap-test python-test \
	scim-test sso-test api-test saml-test shibboleth-test providers-test deliveries-test outgoing-test bucket-test second-month-test console-test console-pages-test factors-test daily-work-test first-day-test languages-test access-test golden-test upgrade-test released-test surface reference sim-build sim sim-runs \
	planted-bugs torture hosts-torture disk-test flips old-passwords invitations-test restored-test long-tests timing hosts-timing \
	fuzz proof image check lint fix bench figures \
	whitepaper video video-short video-check docs deb tarball packages package-test install-test reproducible kubernetes-test clean help

release: ## Build the release: target/release/quorid (the default)
	$(CARGO) build --release

build:
	$(BUILD) --bin quorid

demo: build ## Show how three servers lose the leader and a follower, but no account
	$(TARGET_DIR)/debug/quorid demo --tour --samples samples/accounts.csv

cluster: build ## Run three servers on this machine until Ctrl-C, with the console, an app and LDAP
	$(TARGET_DIR)/debug/quorid demo

test: ## Run all tests, with cargo-nextest where it is installed
	@if $(CARGO) nextest --version >/dev/null 2>&1; then \
		echo "Test runner: cargo-nextest (examples in the documentation: cargo test)"; \
		$(TEST) --doc && $(CARGO) nextest run --locked --workspace; \
	else \
		echo "Test runner: cargo test (cargo-nextest is not installed)"; \
		$(TEST); \
	fi

hosts-demo: build ## Run the demonstration on three hosts made of namespaces, with cut networks (needs root)
	QUORID=$(TARGET_DIR)/debug/quorid deploy/hosts/demo.sh

hosts-test: build ## Test cut networks, the scripts for hosts and the documentation on such hosts (needs root)
	$(TEST) --test failures --no-run
	QUORID=$(TARGET_DIR)/debug/quorid deploy/hosts/stage.sh -- \
		$(TEST) --offline --test failures -- --ignored --test-threads 1 --nocapture cuts::
	QUORID=$(TARGET_DIR)/debug/quorid tests/deploy/host_scripts.sh
	@if [ -x /usr/sbin/sshd ]; then \
		echo "tests/deploy/host_scripts.sh --ssh"; \
		QUORID=$(TARGET_DIR)/debug/quorid tests/deploy/host_scripts.sh --ssh; \
	else \
		echo "Skipped: the scripts for hosts over ssh (openssh-server is not installed)"; \
	fi
	@if python3 --version >/dev/null 2>&1; then \
		echo "tests/pages/run.py $(PAGES)"; \
		QUORID=$(TARGET_DIR)/debug/quorid tests/pages/run.py $(PAGES) && \
		echo "tests/pages/newcomer.py" && \
		QUORID=$(TARGET_DIR)/debug/quorid tests/pages/newcomer.py; \
	else \
		echo "Skipped: the commands of docs/operations (python3 is not installed)"; \
	fi

# `make sso-test` installs Caddy and Traefik.
balancer-test: ## Test servers behind HAProxy, nginx, and Caddy and Traefik if they are installed (needs haproxy, nginx)
	$(TEST) --test commands -- --ignored --nocapture balancer::
	@PATH="$(abspath $(TARGET_DIR))/programs/bin:$$PATH"; for proxy in nginx caddy traefik; do \
		if command -v $$proxy >/dev/null; then \
			$(TEST) --test client_port -- --ignored --nocapture $$proxy || exit 1; \
		else \
			echo "Skipped: $$proxy (it is not installed)"; \
		fi; \
	done

docker-demo: ## Run the demonstration in three containers (needs Docker and Docker Compose)
	deploy/docker/demo.sh

docker-test: ## Run the commands of the documentation about containers (needs root and Docker)
	QUORID_PROFILE=dev QUORID=$(TARGET_DIR)/static/dev/quorid tests/pages/run.py $(DOCKER_PAGES)

one-machine-test: ## Run the commands of docs/operations/one-machine.md (needs root and Docker)
	tests/pages/run.py docs/operations/one-machine.md

monitor-test: build ## Have a real Prometheus watch three servers, with the alert rules and the dashboard
	python3 tests/deploy/prometheus_alerts.py $(TARGET_DIR)/debug/quorid

ldap-test: build ## Log in by LDAP with sssd, Apache and others, as docs/integrations says (needs root)
	$(BUILD) --bin with-ldap3
	QUORID=$(TARGET_DIR)/debug/quorid tests/ldap/ldap_clients.py

python-test: build ## Check and test the Python library against three servers that it kills (needs Python 3.11)
	QUORID=$(TARGET_DIR)/debug/quorid python3 tests/python/library.py

golden-test: build ## Open the data of released versions, and compare every answer (needs Python 3.11 and openssl)
	python3 compatibility/golden/check.py $(TARGET_DIR)/debug/quorid

upgrade-test: build ## Upgrade servers of the last release, or of UPGRADE_FROM, under load, and take them back (builds that version)
	$(TEST) --test failures --no-run
	released=$$(compatibility/released.sh $(UPGRADE_FROM)) && QUORID_RELEASED=$$released \
		$(TEST) --test failures -- --ignored --nocapture upgrade::

released-test: build ## Run the last release's own integration tests against this build (builds them; needs Python 3.11)
	python3 compatibility/released_tests.py $(TARGET_DIR)/debug/quorid $(RELEASED_TEST)

scim-test: build ## Have three programs from PyPI test SCIM (needs Python 3)
	QUORID=$(TARGET_DIR)/debug/quorid python3 tests/scim/conformance.py

sso-test: build ## Test whom proxies let in, and have Gitea and others log somebody in while leaders are killed (needs Python 3.11)
	QUORID=$(TARGET_DIR)/debug/quorid python3 tests/sso/app_logins.py

api-test: build ## Protect an API with PyJWT, Apache and the mcp SDK, and get tokens while leaders are killed (needs Python 3.11)
	QUORID=$(TARGET_DIR)/debug/quorid python3 tests/api/access_tokens.py $(API_TEST)

saml-test: build ## Log in to python3-saml, pysaml2 and mod_auth_mellon by SAML, while the leader is killed (needs Python 3.11 and xmlsec1)
	QUORID=$(TARGET_DIR)/debug/quorid python3 tests/saml/service_providers.py

shibboleth-test: build ## Log in to Shibboleth SP as Debian ships it (needs Python 3.11, apache2 and libapache2-mod-shib)
	QUORID=$(TARGET_DIR)/debug/quorid python3 tests/saml/service_providers.py shibboleth

providers-test: build ## Log in by Vault, a second Quorid and Glewlwyd while the leader is killed, and by a token of Kubernetes (needs Python 3.11)
	QUORID=$(TARGET_DIR)/debug/quorid python3 tests/providers/identity_providers.py

deliveries-test: build ## Deliver to scim2-server, a second Quorid and standardwebhooks, while leaders are killed (needs Python 3.11)
	QUORID=$(TARGET_DIR)/debug/quorid python3 tests/deliveries/provisioning.py $(DELIVERIES_TEST)

outgoing-test: build ## Send a webhook through tinyproxy, and invitations through Dovecot by XOAUTH2 (needs root and Python 3.11)
	QUORID=$(TARGET_DIR)/debug/quorid python3 tests/outgoing/proxy_and_email.py

bucket-test: build ## Send backups to SeaweedFS, while leaders are killed (needs micromamba and Python 3.11)
	QUORID=$(TARGET_DIR)/debug/quorid python3 tests/bucket/s3_backups.py

console-test: console-pages-test factors-test daily-work-test languages-test ## Use the web console in Chromium, while the leader is killed (needs chromium and zbar-tools)

console-pages-test: build
	QUORID=$(TARGET_DIR)/debug/quorid python3 tests/browser/console.py $(if $(PICTURES),--pictures $(PICTURES))

factors-test: build
	QUORID=$(TARGET_DIR)/debug/quorid python3 tests/browser/factors.py

daily-work-test: build
	QUORID=$(TARGET_DIR)/debug/quorid python3 tests/browser/daily_work.py

first-day-test: build ## Follow docs/operations/one-server.md to a login, and count commands and clicks (needs root, chromium and more)
	QUORID=$(TARGET_DIR)/debug/quorid python3 tests/browser/first_day.py

second-month-test: build ## Lose the machine, a passkey and the name, and follow the manual (needs what first-day-test needs)
	QUORID=$(TARGET_DIR)/debug/quorid python3 tests/browser/second_month.py

access-test: build
	QUORID=$(TARGET_DIR)/debug/quorid python3 tests/browser/access.py

languages-test: build
	QUORID=$(TARGET_DIR)/debug/quorid python3 tests/browser/languages.py

surface: build ## Record what is new in the public interface: compatibility/surface (needs Python 3.11)
	UPDATE_SURFACE=1 $(TEST) --lib --test commands surface
	UPDATE_SURFACE=1 QUORID=$(TARGET_DIR)/debug/quorid python3 tests/python/library.py tests/test_surface.py

reference: ## Write the generated pages and tables of the manual: commands, presets, settings, attributes, metrics
	UPDATE_REFERENCE=1 $(TEST) --lib tests::reference::

sim-build:
	$(BUILD) --profile $(SIM_PROFILE) --bin quorid-sim --bin quorid-torture

sim: sim-runs planted-bugs ## Simulate clusters whose power, network and disks fail (builds for minutes)

sim-runs: sim-build
	$(SIM)/quorid-sim check-determinism --seeds 1..$(SIM_TWICE) --jobs $(JOBS)
	$(SIM)/quorid-sim sweep --seeds 1..$(SIM_FAILOVERS) --failovers $(SIM_FAILOVERS) $(SIM_SWEEP) \
		--jobs $(JOBS)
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

disk-test: ## Test log and state on a real file system whose syncs fail (needs root and loop devices)
	unshare --mount $(TEST) --lib -- --ignored page_cache::

flips: build ## Flip 1,000 bits on the disks of real servers, which then lead
	QUORID_TEST_SEED=$(SEED) QUORID_TEST_FLIPS=1000 $(TEST) --test failures -- --nocapture a_bit_that_flips

timing: release sim-build ## Measure gaps in writes, and count unnecessary elections (needs strace)
	$(SIM)/quorid-torture --program $(QUORID) $(TIMING)

hosts-timing: release sim-build ## Measure gaps in writes when the leader's network is cut (needs root)
	QUORID=$(QUORID) deploy/hosts/stage.sh $(HOSTS_SETTINGS) -- $(SIM)/quorid-torture $(HOSTS_TIMING)

fuzz: ## Fuzz every decoder, FUZZ_SECONDS for each target (needs g++ and zstd)
	fuzz/run.sh --seconds $(FUZZ_SECONDS)

old-passwords: build ## Change a password 1,000 times while leaders are killed, and try the old one everywhere
	QUORID_TEST_OLD_PASSWORDS=1000 $(TEST) --test failures -- --nocapture an_old_password

invitations-test: ## Invite 10,000 people while the leader is killed twice
	$(TEST) --test commands -- --ignored --nocapture account_invitations::

restored-test: ## Run the tests of the command line and of failover on clusters that were rebuilt from one server
	QUORID_TEST_RESTORED=1 $(TEST) --no-fail-fast --test commands --test failures -- --test-threads 6

long-tests: ## Run the tests of `make test` with new seeds and more repetitions, and the slow ones
	@echo "SEED=$(SEED)"
	PROPTEST_RNG_SEED=$(SEED) QUORID_TEST_SEED=$(SEED) QUORID_TEST_KILLS=20 QUORID_TEST_FLIPS=12 \
		QUORID_TEST_OLD_PASSWORDS=30 QUORID_TEST_TRIES=100 $(MAKE) --no-print-directory test
	$(TEST) --test commands --test client_port -- --ignored drift:: unread:: large_changes:: traces::

proof: long-tests one-machine-test sim torture hosts-torture flips old-passwords fuzz ## All of the proof, for hours: see docs/testing.md (needs root and Docker)

image: ## Build the container image quorid:latest from a static release
	deploy/docker/image.sh

deb: ## Build a Debian package of a static release: target/packages
	deploy/packages/build.sh deb

tarball: ## Build an archive of a static release for any Linux: target/packages
	deploy/packages/build.sh tarball

packages: ## Build the Debian package, the archive and the image as a file: target/packages (needs buildah)
	deploy/packages/build.sh deb tarball image

package-test: ## Test the packages under systemd and Docker, with an upgrade from the released version and back (needs root)
	rm -rf $(TARGET_DIR)/package-test
	deploy/packages/build.sh deb tarball image --profile $(PACKAGE_PROFILE) --out $(TARGET_DIR)/package-test
	released=$$(compatibility/released.sh --deb) && python3 tests/deploy/debian_package.py $$released \
		$(TARGET_DIR)/package-test/*.deb $(TARGET_DIR)/package-test/*-linux-*.tar.gz
	deploy/docker/demo.sh --image $(TARGET_DIR)/package-test/*-image-*.tar.gz || [ $$? = 77 ]

install-test: ## Install the program by cargo and the Python library by pip from Git, and use them (needs Python 3.11)
	python3 tests/deploy/install_from_git.py

reproducible: ## Build the packages twice, in two directories, and compare them
	deploy/packages/reproducible.sh

kubernetes-test: build ## Start the servers that deploy/kubernetes describes, without Kubernetes (needs root)
	QUORID=$(TARGET_DIR)/debug/quorid python3 tests/deploy/kubernetes_manifests.py

check: lint ## Check format, lints, documentation, licences and samples; changes no source
	$(CARGO) fmt --all --check
	$(CARGO) clippy --locked --workspace --all-targets -- -D warnings
	# Include the examples. Then cargo uses the same dependencies as for clippy, and need not build them again.
	RUSTDOCFLAGS="-D warnings" $(CARGO) doc --locked --workspace --no-deps --lib --bins --examples
	cd fuzz && $(CARGO) fmt --all --check
	# The fuzz targets have a lock file of their own, which must follow the dependencies of the crates.
	cd fuzz && $(CARGO) tree --locked --depth 0
	@if $(CARGO) deny --version >/dev/null 2>&1; then \
		echo "$(CARGO) deny check"; $(CARGO) deny check; \
	else \
		echo "Skipped: licences and advisories (cargo-deny is not installed)"; \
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
	rm -f clients/python/src/quorid/v1/*_pb2.py*

DAILY := demo cluster test check fix release
DESCRIBE := awk -F ':.*\#\# ' '/^[a-z-]+:.*\#\# / { printf "  make %-19s%s\n", $$1, $$2 }'

help: ## List what make can do
	@echo 'Every day:'
	@for target in $(DAILY); do grep "^$$target:" Makefile; done | $(DESCRIBE)
	@printf '\nTest suites (docs/testing.md says when to run them):\n'
	@grep -E '^[a-z-]+-tests?:' Makefile | $(DESCRIBE)
	@printf '\nOthers:\n'
	@grep -vE -e '^[a-z-]+-tests?:' $(DAILY:%=-e '^%:') Makefile | $(DESCRIBE)
