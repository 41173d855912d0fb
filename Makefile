# `make` lists the main targets, and docs/contributing.md describes the others.
# SCRATCH may name a build folder outside the checkout, to keep what is built between checkouts.

# SwiftPM orders compiler flags by hash seed; without this, alternating build and test recompiles
# everything. For build commands only: the programs themselves must run with random hashing.
BUILD_ENV = SWIFT_DETERMINISTIC_HASHING=1
# The compiler spends about a tenth of its time in malloc, so it gets mimalloc on huge pages. The program is not linked with it.
MIMALLOC = $(notdir $(firstword $(shell ls /usr/lib/*/libmimalloc.so.[23] 2>/dev/null)))
BUILD_ENV += $(if $(MIMALLOC),LD_PRELOAD=$(MIMALLOC) MIMALLOC_LARGE_OS_PAGES=1)
# The commit that `atoll --version` names. Set it when building outside a git checkout.
COMMIT ?= $(shell git describe --always --dirty --abbrev=7 --exclude='*' 2>/dev/null)
SCRATCH ?= .build
# Debug information slows every build. DEBUG_INFO=dwarf gives debuggers and profilers line numbers.
DEBUG_INFO ?= none
BUILD_OPTIONS := -debug-info-format $(DEBUG_INFO)
DEBUG_OPTIONS := $(BUILD_OPTIONS)
# WHOLE_MODULE=0 makes an incremental debug build faster, and a full build and the tests slower.
WHOLE_MODULE ?= 1
ifeq ($(WHOLE_MODULE),1)
# A copy named after its content: SwiftPM rebuilds everything when a flag changes, and only then.
FRONTEND := $(abspath $(SCRATCH))/debug/frontend-$(firstword $(shell cksum Tests/CI/frontend.sh))
DEBUG_OPTIONS += $(addprefix -Xswiftc ,-whole-module-optimization -disable-batch-mode -num-threads 2 -no-emit-module-separately-wmo)
build quick: export ATOLL_SWIFT_RESOURCES = \
    $(shell swiftc -print-target-info 2>/dev/null | sed -n 's/.*"runtimeResourcePath": "\([^"]*\)".*/\1/p')
DEBUG_OPTIONS += $(addprefix -Xswiftc ,-driver-use-frontend-path $(FRONTEND) -use-ld=lld)
# The index serves only editors. The verifiers check the compiler, and stay on in the release build.
DEBUG_OPTIONS += --disable-index-store
DEBUG_OPTIONS += $(addprefix -Xswiftc -Xfrontend -Xswiftc ,-sil-verify-none -disable-llvm-verify -disable-experimental-parser-round-trip)
endif
DEBUG := --scratch-path $(SCRATCH)/debug $(DEBUG_OPTIONS)
RELEASE := -c release --scratch-path $(SCRATCH)/release $(BUILD_OPTIONS)
# The path of the program. The shell finds it when a recipe runs, because it exists only after the build.
built = $$(./deploy/binary-path.sh $(SCRATCH)/$(1) $(1))
RELEASE_ATOLL = $(call built,release)
MEASURED_ATOLL = $(or $(ATOLL_BINARY),$(RELEASE_ATOLL))
# Clang takes the C++ headers of the newest GCC that is installed. If there is none, choose the GCC of the system's C++ library.
GCC_VERSION = $(or $(shell ls -v /usr/lib/gcc/$$(uname -m)-linux-gnu/*/crtbegin.o 2>/dev/null | tail -1 | cut -d / -f 6), \
    $(shell dpkg-query --show --showformat '$${Version}' libstdc++6 2>/dev/null | grep -o '^[0-9]*'))
# What the Swift toolchain needs to run, to fetch the dependencies and to link.
TOOLCHAIN_PACKAGES = binutils binutils-gold ca-certificates git libc6-dev libcurl4 libncurses6 libstdc++$(GCC_VERSION:%=-%)-dev \
    libxml2 zlib1g-dev
PACKAGES = $(TOOLCHAIN_PACKAGES) libsqlite3-dev libzstd-dev libisal-dev libssl-dev libexpat1-dev libfuse3-dev fuse3
# This name is the same in every release, unlike that of the library which it installs.
OPTIONAL_PACKAGES := libmimalloc-dev
# What the tests of NFS use as clients: the kernel's own, in a process, and libnfs. Without them those tests are skipped.
# And the programs that the tests of mounts use unchanged; one that is missing is named and left out.
TEST_PACKAGES := user-mode-linux socat kmod nfs-common netbase nfs4-acl-tools iproute2 libnfs-utils curl attr acl gcc git python3 python3-gdbm python3-flufl.lock python3-pip \
    python3-setuptools-whl rsync sqlite3 flite patch binutils dpkg-dev patchelf groff-base zsh fish openssl bubblewrap xz-utils haproxy
# The browser that Tests/BrowserTests drives, and fonts for it. Without DejaVu, Debian's default font is a monospaced one.
# Ubuntu's package of Chromium only installs a snap, which fails without a running snapd.
BROWSER_PACKAGES := $(if $(shell grep -sx ID=ubuntu /etc/os-release),,chromium) fonts-dejavu-core fonts-liberation
HAS_BROWSER := command -v chromium >/dev/null
# For `make install` and `make dist`.
DIST_PACKAGES := binutils dpkg-dev patchelf python3 python3-pip
INPUT ?=
REPORT ?= atoll-report
PREFIX ?= /usr/local
DESTDIR ?=
# The directory in which `make demo` and `make bench` create their temporary cluster; by default TMPDIR or /var/tmp.
DEMO_DIR ?=

.PHONY: help demo release install uninstall dist build quick test test-long bench docs docs-check pictures check format format-check lint \
    test-python test-browser test-operator test-mounts test-client test-containers test-kubernetes kubernetes-tests test-s3 test-upgrade \
    test-dist test-systemd test-old-kernel soak soak-mount fuzz scenarios mutants hashes record-hashes record-baseline check-baseline \
    toolchain packages test-packages python-environment clean

define HELP
make demo        Build Atoll, start three regions on this machine, and compare both kinds of file system
make install     Build Atoll and install it in PREFIX (default /usr/local)
make dist        Build a Debian package, a tarball and a wheel in dist/
make release     Build the optimised program
make build       Build the debug program and the tests
make quick T=X   Build and run one folder of Swift tests, such as T=Namespace
make test        Run the tests that CI runs; JOBS="tidy cores" selects some
make test-long   Run the tests with large counts, and the slow ones
make format      Format the Swift sources
make check       Check the formatting, and lint the Python code and the scripts
make docs        Regenerate the command reference
make bench       Run the benchmarks, and write their results into the manual
make clean       Remove what was built

docs/contributing.md describes the other targets.
endef
help:
	@:$(info $(HELP))

# `atoll demo`, with the release build or the program that ATOLL_BINARY names. DEMO_OPTIONS are passed to `atoll compare`.
expanded = $(patsubst ~/%,$(HOME)/%,$(1))
option = $(if $(2),$(1)='$(subst ','\'',$(call expanded,$(2)))')
demo: $(if $(ATOLL_BINARY),,release)
	@$(if $(DEMO_DIR),mkdir -p "$(call expanded,$(DEMO_DIR))")
	"$(MEASURED_ATOLL)" demo $(strip $(call option,--report,$(REPORT)) \
	    $(call option,--input,$(INPUT)) $(call option,--scratch,$(DEMO_DIR)) $(call option,--nodes-per-region,$(DEMO_NODES)) \
	    $(call option,--seconds,$(DEMO_SECONDS)) $(if $(DEMO_OPTIONS),-- $(DEMO_OPTIONS)))

release: packages
	$(BUILD_ENV) ATOLL_COMMIT=$(COMMIT) swift build $(RELEASE) --static-swift-stdlib --product atoll

# See docs/guides/install.md.
# Only the tests package the program that ATOLL_BINARY names. CHECKOUTS has the licences of its dependencies.
PREBUILT := $(if $(filter test-dist test-systemd,$(MAKECMDGOALS)),$(ATOLL_BINARY))
CHECKOUTS ?= $(firstword $(if $(PREBUILT),$(wildcard $(SCRATCH)/debug/checkouts)) $(SCRATCH)/release/checkouts)
PACKAGED = "$(or $(PREBUILT),$(RELEASE_ATOLL))" --checkouts $(CHECKOUTS)
install: release
	@./deploy/install-packages.sh $(DIST_PACKAGES)
	./deploy/dist/package.py install $(PACKAGED) --prefix '$(PREFIX)' --destdir '$(DESTDIR)'

uninstall:
	./deploy/dist/package.py uninstall --prefix '$(PREFIX)' --destdir '$(DESTDIR)'

# A tarball, a Debian package and a platform wheel in dist/. DIST_ARGS takes --compression and --maintainer.
dist: $(if $(PREBUILT),packages,release)
	@./deploy/install-packages.sh $(DIST_PACKAGES)
	./deploy/dist/package.py dist $(PACKAGED) $(DIST_ARGS)

# Installs and uses each of them in fresh roots of Debian 12 and 13. Needs root.
test-dist: dist
	./Tests/OperatorTests/dist/test.sh dist $(SCRATCH)/dist-roots

# The Debian package's unit and mounts from fstab, under a real systemd. Needs root.
test-systemd: dist
	./Tests/OperatorTests/systemd/test.sh dist $(SCRATCH)/dist-roots

$(FRONTEND):
	install -D Tests/CI/frontend.sh $@

build: packages $(FRONTEND)
	$(BUILD_ENV) ATOLL_COMMIT=$(COMMIT) swift build $(DEBUG) --build-tests

# The quick tests. JOBS names some of the jobs of Tests/CI/plan.py.
test: build test-packages python-environment
	./Tests/CI/test.sh $(SCRATCH) $(JOBS)

# The same jobs with large counts, full matrices and slow scenarios, and the slow jobs. docs/contributing.md says when to run which JOBS.
# Tests that start processes use the release build, or the program that ATOLL_BINARY names.
test-long: build test-packages python-environment $(if $(ATOLL_BINARY),,release)
	@./deploy/install-packages.sh --optional postgresql
	ATOLL_TEST_LONG=1 ATOLL_BINARY=$(MEASURED_ATOLL) ./Tests/CI/test.sh $(SCRATCH) $(JOBS)

# The tests of one target, such as `make quick T=HTTPAPI`. FILTER chooses among them.
quick: packages $(FRONTEND)
	@./Tests/CI/quick.sh $(SCRATCH)/debug '$(T)' '$(FILTER)' $(DEBUG_OPTIONS)

# The documentation tools and the Python tests use the debug build, or the program that ATOLL_BINARY names.
ifdef ATOLL_BINARY
TESTED_ATOLL := $(ATOLL_BINARY)
else
TESTED_ATOLL = $(call built,debug)
docs docs-check test-python test-browser test-operator test-mounts test-client test-containers test-s3 test-upgrade: build test-packages
# A goal that builds checks the toolchain before it installs anything.
python-environment test-packages: $(if $(filter-out lint python-environment test-packages,$(MAKECMDGOALS)),toolchain)
endif

# Regenerates docs/reference/cli.md from the program's help, and the copies of the release number.
docs:
	./docs/tools/cli_reference.py "$(TESTED_ATOLL)"
	./deploy/release.py

# Tests the tools that check and write pages, checks links, length and the command reference, and runs the pages against real clusters.
docs-check: python-environment
	python3 -m unittest discover --quiet --start-directory docs/tools
	python3 -m unittest discover --quiet --start-directory Tests/Benchmarks
	./docs/tools/check_links.py
	./docs/tools/check_length.py
	./deploy/release.py --check
	./docs/tools/cli_reference.py --check "$(TESTED_ATOLL)"
	./deploy/install-packages.sh python3-venv
	./docs/tools/check_pages.py "$(TESTED_ATOLL)" --venv $(SCRATCH)/sdk/venv --jobs 2

# The Python SDK's tests and examples, against real clusters. PYTEST_ARGS chooses among them.
PYTEST_ARGS ?=
PYTEST = ATOLL_BINARY="$(TESTED_ATOLL)" $(SCRATCH)/sdk/venv/bin/pytest --quiet --durations 10
test-python: python-environment test-packages
	$(PYTEST) Tests/PythonSDKTests $(PYTEST_ARGS)

# The dashboard and the HTML reports in Chromium.
test-browser: python-environment test-packages
	if $(HAS_BROWSER); then $(PYTEST) Tests/BrowserTests $(PYTEST_ARGS); fi

# Operator tasks on nodes set up as in the deploy guide: HTTPS, certificates, tokens, quotas, backup, monitoring, packages.
test-operator: python-environment test-packages
	PROMTOOL_DIRECTORY=$(abspath $(SCRATCH))/promtool $(PYTEST) Tests/OperatorTests $(PYTEST_ARGS)

# Real programs, threads, failovers and published versions on mounts. ATOLL_MOUNT_SCALE multiplies the counts.
test-mounts: python-environment test-packages
	$(PYTEST) Tests/MountTests $(PYTEST_ARGS)

# Concurrent operations on a volume's mount, checked against a model: OPERATIONS without faults, and as many with node kills.
# Then the scenarios with several hosts: OPERATIONS each with one and with three nodes a region, and a fifth as many with node kills.
OPERATIONS ?= 500000
CHECK_MOUNT = $(RELEASE_ATOLL) check mount --threads 8 --kind volume --operations $(OPERATIONS)
CHECK_HOSTS = $(RELEASE_ATOLL) check mount --hosts --seed $(SEED)
soak-mount: release
	$(CHECK_MOUNT) --seed $(SEED)
	$(CHECK_MOUNT) --seed $(SEED) --faults 2
	for nodes in 1 3; do \
	    $(CHECK_HOSTS) --nodes $$nodes --operations $(OPERATIONS) && \
	    $(CHECK_HOSTS) --nodes $$nodes --operations $$(($(OPERATIONS) / 5 + 1)) --faults 3 || exit 1; \
	done

# Short rounds of `atoll check mount` on Debian's Linux 6.1, under User-Mode Linux. MODES chooses among histories, threads and hosts.
MODES ?=
test-old-kernel: release test-packages
	./Tests/MountTests/old-kernel.sh $(RELEASE_ATOLL) $(MODES)

# A package outside the checkout that depends on AtollClient by git URL.
test-client: toolchain
	./Tests/CI/test-client-package.sh "$(TESTED_ATOLL)" $(SCRATCH)/client

# The Dockerfile, the Compose file and the Helm charts, without a container engine. Needs root and micromamba.
test-containers: python-environment
	./Tests/OperatorTests/container-tools.sh $(SCRATCH)/container-tools
	CONTAINER_TOOLS=$(SCRATCH)/container-tools $(PYTEST) Tests/OperatorTests/containers.py $(PYTEST_ARGS)

# The image and the charts on a real one-node Kubernetes. Skips, before it builds anything, if this machine cannot run one.
test-kubernetes: python-environment
	@if ./Tests/Kubernetes/cluster/supported.sh; then $(MAKE) --no-print-directory kubernetes-tests; fi

# The image has the package of `make dist`, or else one made of ATOLL_BINARY.
ifndef ATOLL_BINARY
kubernetes-tests: dist
kubernetes-tests: TESTED_ATOLL = $(RELEASE_ATOLL)
kubernetes-tests: export ATOLL_DIST = dist
endif
kubernetes-tests:
	KUBERNETES_DIRECTORY=$(SCRATCH)/kubernetes $(PYTEST) Tests/Kubernetes $(PYTEST_ARGS)

# Atoll with real S3 servers and clients. Needs micromamba.
test-s3: python-environment
	./Tests/S3Tests/tools.sh $(SCRATCH)/s3-tools
	S3_TOOLS=$(abspath $(SCRATCH))/s3-tools $(PYTEST) Tests/S3Tests $(PYTEST_ARGS)

# A rolling upgrade from the previous release under its mounts, and cold upgrades from two releases below the floor. Needs root.
# Builds those releases unless PREVIOUS_ATOLL, LEVEL_18_ATOLL and FIRST_ATOLL name their programs.
old-release = $(or $($(1)),$$(./Tests/CI/build-old-release.sh $(2) $(SCRATCH)/old-releases/$(2)))
test-upgrade: $(if $(and $(PREVIOUS_ATOLL),$(LEVEL_18_ATOLL),$(FIRST_ATOLL)),,toolchain) python-environment
	previous=$(call old-release,PREVIOUS_ATOLL,81fa3143) && \
	    PREVIOUS_ATOLL=$$previous $(PYTEST) --capture no Tests/OperatorTests/rolling_upgrade.py
	level18=$(call old-release,LEVEL_18_ATOLL,3f1ecfda) && first=$(call old-release,FIRST_ATOLL,308976d) && \
	    LEVEL_18_ATOLL=$$level18 FIRST_ATOLL=$$first $(PYTEST) --capture no Tests/OperatorTests/cold_upgrade.py

python-environment:
	./Tests/CI/python-environment.sh $(SCRATCH)/sdk

# ruff, mypy --strict and shellcheck on the Python code and its scripts. Installs them if they are missing.
lint: python-environment
	./docs/tools/lint.sh $(SCRATCH)/sdk
	./Tests/CI/lint.sh $(SCRATCH)/sdk

# The manual's pictures: the report that `make demo` wrote, a sweep, and the dashboard.
pictures: release python-environment test-packages
	ATOLL_BINARY=$(RELEASE_ATOLL) PYTHONPATH=Tests/PythonSDKTests \
	    $(SCRATCH)/sdk/venv/bin/python Tests/BrowserTests/readme_pictures.py $(REPORT)/report.html docs/images

# The benchmarks, with the release build or the program that ATOLL_BINARY names. Needs root. See docs/benchmarks.md.
# PARTS names some of them, and QUICK=1 only tests them. The MinIO that `make test-s3` has installed counts as a peer.
bench: $(if $(ATOLL_BINARY),,release) python-environment test-packages
	PATH="$$PATH:$(abspath $(SCRATCH))/s3-tools/bin" $(SCRATCH)/sdk/venv/bin/python -B Tests/Benchmarks/bench.py "$(MEASURED_ATOLL)" \
	    $(PARTS) $(if $(filter 1,$(QUICK)),--quick) --results $(SCRATCH)/bench.json $(call option,--report,$(REPORT)) \
	    $(call option,--scratch,$(DEMO_DIR))

# Random worlds under virtual time, from seed SEED on, until one breaks a promise.
SEEDS ?= 1000
SEED ?= 1
soak: release hashes
	$(RELEASE_ATOLL) simulate swarm --seed $(SEED) --seeds $(SEEDS) --until-failure

# Coverage-guided fuzzing of what reads bytes from outside, for FUZZ_SECONDS each; fuzz.sh describes the targets.
FUZZ_SECONDS ?= 300
fuzz: packages
	./Tests/Fuzzing/fuzz.sh $(SCRATCH)/fuzz nfs $(FUZZ_SECONDS)
	./Tests/Fuzzing/fuzz.sh $(SCRATCH)/fuzz wire $(FUZZ_SECONDS)
	./Tests/Fuzzing/fuzz.sh $(SCRATCH)/fuzz parsers $(FUZZ_SECONDS)

# Every scenario that ships, once: the tests run the shorter ones.
scenarios: release
	@atoll=$(RELEASE_ATOLL); for file in simulations/scenarios/*.yaml; do \
	    $$atoll simulate "$$file" --seed $(SEED) || exit 1; done

# How many seeds it takes until the checkers see each fault that is built in on purpose.
mutants: release hashes
	$(RELEASE_ATOLL) simulate swarm --mutants --seeds 10000

# A release build comes to the trace hashes that are recorded, as the tests look in a debug build; record-hashes
# writes them anew after a change of what runs do.
hashes: release
	$(RELEASE_ATOLL) simulate hashes

record-hashes: release
	$(RELEASE_ATOLL) simulate hashes --record

# Proves that a refactoring changes no behaviour: record the hashes of SEEDS seeds and all scenarios before it, and check them after it.
BASELINE ?= $(SCRATCH)/baseline-hashes.txt
record-baseline: release
	{ seq -f 'swarm - - %.0f 0' $(SEEDS); seq -f 'mount-failover - - %.0f 0' 2 50; \
	    for file in simulations/scenarios/*.yaml; do echo "$$(basename "$$file" .yaml) - - 1 0"; done; } > $(BASELINE)
	$(RELEASE_ATOLL) simulate hashes --hashes $(BASELINE) --record

check-baseline: release
	$(RELEASE_ATOLL) simulate hashes --hashes $(BASELINE)

toolchain:
	@./deploy/check-toolchain.sh

packages: toolchain
	@./deploy/install-packages.sh $(PACKAGES)
	@[ -z "$$(grep -sL fuse_custom_io /usr/include/fuse3/fuse_lowlevel.h)" ] || [ -d /usr/local/include/fuse3 ] || { \
	    echo "cannot build Atoll: it needs libfuse 3.14 or later; build the tarball or the wheel on Debian 12, and use it here" >&2; exit 1; }
	@./deploy/install-packages.sh --optional $(OPTIONAL_PACKAGES)

test-packages:
	@./deploy/install-packages.sh --optional $(TEST_PACKAGES) $(BROWSER_PACKAGES)
	@$(HAS_BROWSER) || { echo "the browser tests cannot run: chromium is not on PATH (on Ubuntu: snap install chromium)" >&2; \
	    [ "$$ATOLL_PACKAGES" != all ]; }

# What CI checks before the tests.
check: format-check lint

format:
	swift format -i -p -r --configuration .swift-format Package.swift Sources Tests docs/examples/swift-client

format-check:
	swift format lint -s -p -r --configuration .swift-format Package.swift Sources Tests docs/examples/swift-client

clean:
	[ ! -d $(SCRATCH)/kubernetes ] || ./Tests/Kubernetes/cluster/down.sh $(SCRATCH)/kubernetes
	rm -rf $(SCRATCH)/debug $(SCRATCH)/release $(SCRATCH)/fuzz $(SCRATCH)/sdk $(SCRATCH)/client \
	    $(SCRATCH)/test-logs $(SCRATCH)/dist-roots $(SCRATCH)/container-tools $(SCRATCH)/old-releases $(SCRATCH)/promtool \
	    $(SCRATCH)/s3-tools $(SCRATCH)/kubernetes $(SCRATCH)/bench.json dist
