# `make help` lists the targets, from their comments that begin with two hash signs.

PYTHON ?= python3.15
VENV := .venv
BIN := $(VENV)/bin
# These conflict with pyovn's package and would start daemons, so they are only unpacked, into $(VENV)/debian.
PEERS := openvswitch-switch openvswitch-common ovn-common
SYSTEM_PACKAGES := openssl procps uuid-runtime iproute2 iputils-ping isc-dhcp-client bind9-dnsutils tcpdump curl ethtool nftables tshark
BROWSER := chromium
TESTS ?= tests
WORKERS ?= 2
KERNELS ?= 6.1 6.12
KERNEL_SCRIPTS ?= module ebpf counters guests oracle
CLOUDS ?= $(patsubst tests/clouds/test_%.py,%,$(wildcard tests/clouds/test_*.py))
# The release that the soak and `make test-previous` run: the newest commit in the changelog's table.
PREVIOUS ?= $(shell sed -n 's/^| [0-9.]* | `\(.*\)` |$$/\1/p' CHANGELOG.md | head -n 1)
BUNDLE := dist/pyovn-bundle-$(shell sed -n 's/^__version__ = "\(.*\)"$$/\1/p' pyovn/__init__.py)-$(shell uname -m).tar.gz
IMAGE ?= localhost/pyovn
BUILDER ?= $(if $(shell command -v podman),podman,buildah)
LOCK := requirements-dev.txt
# Each set of compiler options has its own directory, so that a build is kept and never mistaken for another.
BUILT := build/compiled-O$(or $(PYOVN_OPT_LEVEL),2)$(if $(findstring sanitize,$(CFLAGS)),-sanitized)
# Sets have the same order in every run, unless it is to explore. Tests start thousands of programs, which should find their bytecode.
PYTEST := PYTHONHASHSEED=$(if $(PYOVN_EXPLORE),random,0) PYTHONDONTWRITEBYTECODE= $(BIN)/python -m pytest -n $(WORKERS) --dist loadfile

.PHONY: help demo docs quick test coverage lock test-long test-reference test-upstream test-kernels test-migration test-purge test-uplinks test-maintenance test-arm64 test-clients test-clouds soak test-previous test-dist dist bundle tools-file unpack-bundle deb deb-tools image check release-check check-compiled fuzz-compiled build-compiled compiled pure lint tidy system system-kernels system-clients bench figures simulate clean

# A recipe that names MAKE itself would run even with `make --question` or `make --dry-run`.
INSTALL_PACKAGE = $(MAKE) -s $(VENV)/.installed

# The demo needs only msgspec, so the first time it plays while the package is installed.
demo:  ## Install pyovn into .venv, and show a simulated network
	@if [ ! -e $(VENV)/.installed ] && $(PYTHON) -m pip --version >/dev/null 2>&1; then \
	    { [ -e $(BIN)/python ] || $(PYTHON) -m venv --without-pip $(VENV); $(INSTALL_PACKAGE); } & \
	    PIP_ROOT_USER_ACTION=ignore $(PYTHON) -m pip install -q --disable-pip-version-check --upgrade --target build/demo 'msgspec>=0.23,<1' && \
	    PYTHONPATH=build/demo $(PYTHON) -m pyovn.programs.pyovn demo; status=$$?; wait $$! && exit $$status; \
	else $(INSTALL_PACKAGE) && $(BIN)/pyovn demo; fi
	@echo 'The programs are in $(BIN); `. $(BIN)/activate` puts them on your PATH.'

# A link to a missing page or heading fails the build. `pyovn manual` opens the result.
docs: $(VENV)/.developing  ## Build the manual as a site, in build/site
	$(BIN)/python docs/site/build.py build

help:  ## List these targets
	@awk -F ':.*## ' '/^[a-z%-]+:.*## / { printf "  %-16s %s\n", $$1, $$2 }' Makefile

# The tests of `make test`, without those that were slow when they last ran in this checkout.
quick: $(VENV)/.developing  ## Run the fastest tests
	$(PYTEST) $(TESTS) -m quick

test: $(VENV)/.developing system  ## Run the short tests; TESTS=PATH selects some
	$(PYTEST) $(TESTS) -m 'not long'

# The lines and branches that the tests of `make test` run in pytest's processes; daemons that they start are not measured.
coverage: $(VENV)/.developing system  ## Run them with a report of coverage
	$(PYTEST) $(TESTS) -m 'not long' --cov --cov-report=term:skip-covered --cov-report=html

# Networks of real processes, more seeds and the slower comparisons with Open vSwitch. PART=N runs about 15 minutes of them.
test-long: $(VENV)/.developing system  ## Run the long tests; PART=N selects about 15 minutes
	PYOVN_PART=$(PART) $(PYTEST) $(TESTS) -m long

# The comparisons with an installation of upstream OVN and Open vSwitch. The other targets use recorded results instead.
test-reference: $(VENV)/.developing system  ## Compare with the upstream programs in PYOVN_REFERENCE
	@test -d "$(PYOVN_REFERENCE)" || { echo "make: set PYOVN_REFERENCE to the directory where upstream OVN and Open vSwitch are installed" >&2; exit 1; }
	$(PYTEST) $(TESTS) -m reference

# Upstream's own test suites with our programs. OVS_TREE and OVN_TREE name trees that are already built, and UPSTREAM has further arguments.
test-upstream: $(VENV)/.developing  ## Run upstream's test suites from OVS_TREE and OVN_TREE
	$(BIN)/python -m compileall -q pyovn
	$(BIN)/python -m tests.upstream $(OVS_TREE:%=--ovs %) $(OVN_TREE:%=--ovn %) $(UPSTREAM)

# The switch's datapaths on a kernel with the openvswitch module: this machine's, or Debian's kernels in QEMU.
test-kernels: $(VENV)/.developing system-kernels  ## Test the datapaths on Debian's kernels
	@$(MAKE) -s -k -j $(WORKERS) -O $(KERNELS:%=test-kernel-%) test-migration

# From Debian's Open vSwitch to ours and back, under traffic.
test-migration:  ## Test the migration from Open vSwitch and back
	tests/kernels/run.sh $(firstword $(KERNELS)) bash tests/kernels/migration.sh

# The Debian package's scripts on the kernel module. They change /etc, so they always run in QEMU.
test-purge: $(VENV)/.developing  ## Test the removal of the Debian package
	@sh tests/integration/system.sh qemu-system-x86 cpio kmod xz-utils
	PYTHON=$(CURDIR)/$(BIN)/python tests/kernels/guest.sh -c -r $$($(BIN)/python -c 'import sys; print(sys.base_prefix)') -r $(CURDIR) \
	    $(firstword $(KERNELS)) bash tests/kernels/purge.sh

# LACP and STP against Linux's own, and IPsec with strongSwan. Its daemon is only unpacked, because its package would start a service.
test-uplinks: $(VENV)/.developing system  ## Test LACP, STP, IPsec and a gateway's bond against Linux
	@sh tests/integration/system.sh qemu-system-x86 cpio kmod xz-utils nftables strongswan-swanctl strongswan-libcharon libstrongswan-standard-plugins
	@sh tests/integration/system.sh --unpack strongswan-charon
	tests/kernels/run.sh $(firstword $(KERNELS)) bash tests/kernels/uplinks.sh
	tests/kernels/run.sh $(firstword $(KERNELS)) tests/clouds/enter.sh $(BIN)/python -m pytest tests/integration/test_gateway_module.py
	tests/kernels/run.sh $(firstword $(KERNELS)) bash -c 'modprobe openvswitch && tests/clouds/enter.sh $(BIN)/python -m pytest tests/integration/test_gateway_copies.py -k survive'

# Three gateways are drained and rebooted in turn: with 1,000 routers, and then on the kernel module with each switch.
MAINTENANCE = $(BIN)/python -m pytest tests/integration/test_gateway_maintenance.py -k drained
test-maintenance: $(VENV)/.developing system-kernels  ## Test the maintenance of gateways under traffic, as root
	@test -d "$(PYOVN_REFERENCE)" || { echo "make: set PYOVN_REFERENCE to the directory where upstream OVN and Open vSwitch are installed" >&2; exit 1; }
	PYOVN_ROUTERS=1000 $(MAINTENANCE)
	for switch in pyovn upstream; do PYOVN_ROUTERS=3 PYOVN_SWITCH=$$switch tests/kernels/run.sh $(firstword $(KERNELS)) \
	    bash -c 'modprobe -a openvswitch vport-geneve nf_conntrack_netlink && tests/clouds/enter.sh $(MAINTENANCE)' || exit 1; done

# Builds the bundle and the single file on an emulated Arm64, and runs them under its kernel. It needs root and micromamba.
test-arm64:  ## Test the bundle and the tools on an emulated Arm64
	@sh tests/integration/system.sh debootstrap qemu-user-static qemu-system-arm cpio kmod xz-utils
	bash tests/kernels/arm64.sh

test-kernel-%:
	for script in $(KERNEL_SCRIPTS); do tests/kernels/run.sh $* bash tests/kernels/$$script.sh || exit 1; done

# Other people's software on the Debian package, each in a machine of its own: CLIENTS="package podman" chooses some.
test-clients: $(VENV)/.developing system-clients  ## Test other software on the Debian package
	PYTHONDONTWRITEBYTECODE= $(BIN)/python -m pytest $(if $(CLIENTS),$(CLIENTS:%=tests/clients/test_%.py),tests/clients)

# Installs each file of `make dist` outside the checkout, and runs it.
test-dist: dist  ## Build the release files, and test each
	$(BIN)/python -m pytest tests/release

# All files of a release, in dist/. This needs Debian 12 on x86-64, and compiles for some minutes.
dist: docs  ## Build the release files
	sh release/build.sh dist $(CURDIR)/$(BIN)/python

# The archive for /opt/pyovn, in dist/. It needs micromamba. PYOVN_COMPILED=0 leaves out the compiled modules.
bundle: docs  ## Build the archive with its own Python
	$(PYTHON) release/bundle.py dist

# The command `pyovn` as one file for this machine's architecture, in dist/. `make dist` builds it too.
tools-file:  ## Build the tools as one file
	rm -f dist/pyovn_tools-*.whl
	$(PYTHON) -m pip wheel --quiet --disable-pip-version-check --no-deps --wheel-dir dist ./tools
	$(PYTHON) release/one_file.py dist/pyovn_tools-*.whl

# For the clouds and the soak: PYOVN_INSTALLATION=build/bundle/pyovn/current.
unpack-bundle: $(BUNDLE)  ## Unpack the compiled bundle into build/bundle
	rm -rf build/bundle
	mkdir -p build/bundle
	tar -C build/bundle -xf $(BUNDLE)
	@find build/bundle -name '*__mypyc.*.so' -path '*/site-packages/pyovn/*' | grep -q . || { echo "make: $(BUNDLE) is not compiled; delete it" >&2; exit 1; }

$(BUNDLE): setup.py .python-version release/bundle.py release/installation.py launchers/bundled.sh $(shell find pyovn -type f ! -name '*.so' ! -name '*.pyc' 2>/dev/null)
	$(MAKE) bundle

# Real cloud software on real daemons, as root: CLOUDS=openstack chooses one. OVNKUBE is the directory with the programs of ovn-kubernetes.
test-clouds: $(VENV)/.developing system  ## Test real cloud software, as root
	@sh tests/integration/system.sh iperf3
	@$(MAKE) -s -k $(CLOUDS:%=test-cloud-%)

# Two of them need a kernel with VRFs.
test-cloud-%:
	OVNKUBE=$(OVNKUBE) sh tests/clouds/$(firstword $(subst _, ,$*))/install.sh
	PYTHONDONTWRITEBYTECODE= $(if $(filter frr kubernetes_module,$*),tests/kernels/run.sh $(lastword $(KERNELS))) tests/clouds/enter.sh \
	    $(BIN)/python -m pytest tests/clouds/test_$*.py
	[ ! -e build/clouds/$*/probes.jsonl ] || $(BIN)/python -m tests.clouds.answers build/clouds/$*

# A cloud under traffic, changes and faults, as root. SOAK has its options, such as `--minutes 60 --seed 1`.
soak: $(VENV)/.developing system  ## Run a cloud under faults for an hour, as root
	sh tests/clouds/soak/install.sh $(PREVIOUS)
	PYTHONDONTWRITEBYTECODE= tests/clouds/enter.sh $(BIN)/python -m tests.clouds.soak --previous $(VENV)/release-$(PREVIOUS) $(SOAK)

# The previous release's commands and stored data, with both releases.
# PYTEST_ADDOPTS='-k doctor' chooses some.
test-previous: $(VENV)/.developing system  ## Compare with the previous release, as root
	sh tests/clouds/soak/install.sh $(PREVIOUS)
	PYOVN_PREVIOUS=$(PREVIOUS) PYTHONDONTWRITEBYTECODE= $(BIN)/python -m pytest tests/previous
	PYOVN_EARLIER=$(CURDIR)/$(VENV)/release-$(PREVIOUS)/bin PYTHONDONTWRITEBYTECODE= $(BIN)/python -m pytest \
	    tests/integration/test_gateway_upgrade.py tests/integration/test_gateway_uplinks.py \
	    tests/integration/test_gateway_copies.py -k earlier_release

# The Debian package, in dist/. It needs micromamba. PYOVN_COMPILED=0 leaves out the compiled modules, which take some minutes.
deb: docs  ## Build the Debian package
	PYTHON=$(PYTHON) sh debian/build.sh dist

# The Debian package that has only the command `pyovn`.
deb-tools: docs  ## Build the Debian package of the tools alone
	PYTHON=$(PYTHON) sh debian/build.sh dist pyovn-tools

# An OCI image with the Debian package. BASE= names another base image, and PACKAGE= a package that is already built.
image:  ## Build the container image
	@command -v $(firstword $(BUILDER)) >/dev/null || { echo "make: the image needs podman or buildah" >&2; exit 1; }
	$(if $(PACKAGE),,$(MAKE) deb)
	mkdir -p build/image
	cp image/Containerfile image/entrypoint.sh build/image
	cp $(or $(PACKAGE),dist/pyovn_*.deb) build/image/pyovn.deb
	$(BUILDER) build $(BASE:%=--build-arg BASE=%) --tag $(IMAGE) build/image

check: lint test  ## Run lint and test

# All suites that .ci/run leaves out, with a table of their results. It resumes an earlier run; RELEASE_CHECK=--help lists its options.
release-check: $(VENV)/.developing  ## Run all suites that CI leaves out
	@$(BIN)/python -m tests.suites --kernels $(KERNELS) --clouds $(CLOUDS) --records build/release-check $(RELEASE_CHECK)

# Compiles the modules that setup.py lists with mypyc, without changing what Python imports.
build-compiled: $(BUILT)/.done

$(BUILT)/.done: setup.py $(VENV)/.developing $(shell find pyovn -name '*.py' 2>/dev/null)
	$(if $(filter-out pyovn/%,$?),rm -rf $(BUILT))
	@mkdir -p $(BUILT) && touch $(BUILT)/.begun
	PYOVN_COMPILED=1 $(BIN)/python setup.py -q build_ext --build-lib $(BUILT)/lib --build-temp $(BUILT)/temp
	@mv $(BUILT)/.begun $@

# Puts the compiled modules beside their sources. Python imports them instead until `make pure`.
compiled: build-compiled  ## Compile the hot modules with mypyc, and use them
	cp -R --remove-destination $(BUILT)/lib/pyovn .

pure:  ## Remove the compiled modules
	rm -rf build/lib* build/temp*
	find pyovn -name '*.so' -delete

# The short tests of the compiled modules, and the long tests that are marked `essential` or `ci_only`: see tests/schedule.py.
check-compiled: $(VENV)/.developing system  ## Test the compiled modules
	@command -v $(CC) >/dev/null || { echo "there is no C compiler here: the compiled modules are not tried"; exit 0; }; \
	$(MAKE) compiled || exit 1; \
	$(PYTEST) tests -m compiled; status=$$?; $(MAKE) pure; exit $$status

# Damaged upcalls and random flows for the compiled switch, under AddressSanitizer.
fuzz-compiled: $(VENV)/.developing pure  ## Fuzz the compiled switch under AddressSanitizer
	CFLAGS=-fsanitize=address LDFLAGS=-fsanitize=address PYOVN_OPT_LEVEL=0 $(MAKE) compiled
	LD_PRELOAD=$$($(CC) -print-file-name=libasan.so) ASAN_OPTIONS=detect_leaks=0 PYTHONMALLOC=malloc PYOVN_SEEDS=40 \
	    $(BIN)/python -m pytest tests/vswitch/test_words.py tests/vswitch/test_kernel_keys.py tests/vswitch/test_hostile_frames.py; \
	    status=$$?; $(MAKE) pure; exit $$status

lint: $(VENV)/.developing  ## Check style, formatting and types
	$(BIN)/ruff check pyovn tests bench release docs/site setup.py tools/setup.py
	$(BIN)/ruff format --check pyovn tests bench release docs/site setup.py tools/setup.py
	$(BIN)/mypy

tidy: $(VENV)/.developing  ## Check the layers and the other rules for the source
	$(BIN)/python -m pytest tests/test_tidy.py

bench: $(VENV)/.developing  ## Run all benchmarks but the soak
	for file in $(filter-out bench/headline.py bench/outages.py,$(wildcard bench/*.py)); do $(BIN)/python $$file || exit 1; done

# Measures the tables of the manual and the README, and writes them. It needs root, an idle machine and PYOVN_REFERENCE.
figures: system-kernels compiled  ## Measure the manual's tables again; FIGURES='--rounds 3 TABLE...' chooses some
	$(BIN)/python bench/headline.py --write $(FIGURES); status=$$?; $(MAKE) pure; exit $$status

# Seeded histories of a whole cloud under faults; a failure is shrunk and printed as a command that replays it.
simulate: $(VENV)/.developing  ## Run seeded histories of a cloud; SEEDS=FIRST:END
	$(BIN)/python -m tests.histories.cloud $(or $(SEEDS),0:100)

# Provides the system packages for the integration tests; without them, these tests are skipped with the reason.
system: | $(VENV)/bin/python
	@sh tests/integration/system.sh --unpack $(PEERS)
	@sh tests/integration/system.sh $(SYSTEM_PACKAGES)
	@sh tests/integration/system.sh $(BROWSER)

system-kernels: system
	@sh tests/integration/system.sh iperf3 conntrack nftables qemu-system-x86 cpio kmod xz-utils

# Debian's Python builds the package of 26.3.12, from which a test upgrades.
system-clients: system
	@sh tests/integration/system.sh debootstrap debhelper build-essential python3-dev python3-pip python3-venv qemu-system-x86 cpio kmod xz-utils

# A Python without `ensurepip` (Debian's) gets a virtual environment without pip, and the system's pip installs into it.
$(VENV)/bin/python:
	@command -v $(PYTHON) >/dev/null || { echo "make: $(PYTHON) was not found; install Python 3.15, or name a later one with PYTHON=" >&2; exit 1; }
	$(PYTHON) -m venv $(VENV) 2>/dev/null || $(PYTHON) -m venv --without-pip $(VENV)

$(VENV)/.installed: pyproject.toml setup.py launchers/launcher.sh | $(VENV)/bin/python
	sh -c '$(BIN)/python -m pip --version >/dev/null 2>&1 && exec $(BIN)/python -m pip install -q --disable-pip-version-check -e . || exec $(PYTHON) -m pip --python $(BIN)/python install -q --disable-pip-version-check -e .'
	@touch $@

# The scripts of the tests need pip in the virtual environment, which `make demo` creates without it.
$(VENV)/.developing: $(LOCK) pyproject.toml setup.py launchers/launcher.sh | $(VENV)/bin/python
	sh -c '$(BIN)/python -m pip --version >/dev/null 2>&1 && exec $(BIN)/python -m pip install -q --disable-pip-version-check -c $(LOCK) pip -e ".[dev]" || exec $(PYTHON) -m pip --python $(BIN)/python install -q --disable-pip-version-check -c $(LOCK) pip -e ".[dev]"'
	@touch $@ $(VENV)/.installed

# Locks the newest versions that pyproject.toml allows.
lock:  ## Update the versions of the development tools
	$(PYTHON) -m venv --clear build/lock
	build/lock/bin/python -m pip install -q --disable-pip-version-check --upgrade -e ".[dev]"
	{ echo '# The versions that `make` installs for development. `make lock` writes this file.'; \
	  build/lock/bin/python -m pip freeze --all --exclude pip --exclude-editable; } >build/lock/versions
	mv build/lock/versions $(LOCK)

clean: pure  ## Remove .venv and all built files
	rm -rf $(VENV) build dist *.egg-info tools/build tools/*.egg-info .mypy_cache .ruff_cache .pytest_cache .hypothesis .coverage
