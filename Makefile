# Verbs for people; Meson and Ninja do the work. Every verb does its own set-up first.
#   build/         release (gcc)
#   build/trained/ the same with profile-guided optimization, as in the package
#   build/check/   tests and simulator (clang, sanitizers, slow checks)
#   build/fuzz/    fuzzing (the same, and coverage marks)
#   build/sim/     all of `make test`, simulator, planted defects (gcc, slow checks)
#   build/rates/   simulator that measures rates (gcc, counts basic blocks)
#   build/threads/ the program with the thread sanitizer (clang)
#   build/arm64/   cross builds, with the libraries of build/sysroot/
SEED ?= 1
SEEDS ?= 1-20000
PORT ?= 7379
PREFIX ?= /usr/local
RELEASES = $(shell sed -n 's/,//g; s/^.define LEVELS_RELEASED //p' src/base/level.h)
# `make run` and `make install` use this build. Their tests may name build/sim instead.
BUILD = build
# `make build`, `deb`, `dist` and `image` take ARCH=arm64. The environment's ARCH is for other tools.
ARCH =
NATIVE := $(subst x86_64,amd64,$(subst aarch64,arm64,$(shell uname -m)))
FOREIGN := $(filter-out $(NATIVE),$(ARCH))
ifneq ($(filter-out arm64,$(FOREIGN)),)
$(error ARCH=$(ARCH): the only processor for a cross build is arm64)
endif
ifneq ($(and $(FOREIGN),$(filter run install package-test kubernetes-test,$(MAKECMDGOALS))),)
$(error ARCH=$(ARCH): `make $(MAKECMDGOALS)` is only for this machine's processor)
endif
ifeq ($(filter arm64-test,$(MAKECMDGOALS)) $(NATIVE),arm64-test arm64)
$(error `make arm64-test` compares with x86-64, and runs only there; here, take `make test`)
endif
SETUP_CROSS = $(FOREIGN:%=setup-cross-%)
# This program is shipped. DOUGONG may name one that is built already. A cross build is not trained.
PROGRAM = $(or $(DOUGONG),$(if $(FOREIGN),build/arm64/release,build/trained)/dougong)
# Without bash nothing is installed, but all that is missing is still named.
SETUP = $(if $(shell command -v bash;),tools/setup,tools/check-system)
# tools/build-static puts there what the system lacks.
export PKG_CONFIG_PATH := $(CURDIR)/build/static/lib/pkgconfig$(if $(PKG_CONFIG_PATH),:$(PKG_CONFIG_PATH))

# Reports of sanitizers need only line numbers. For a debugger, build/sim has the variables too.
SANITIZED = -Doptimization=1 -Dc_args=-g1 -Dcpp_args=-g1 -Db_sanitize=address,undefined \
	-Db_lundef=false -Dslow_checks=true
GCC = CC=gcc CXX=g++
# A change low in src/ links hundreds of programs anew: lld needs a third of the time.
CLANG = CC=clang CXX=clang++ CC_LD=lld CXX_LD=lld
CONFIGURE_release = $(GCC) meson setup build -Dprograms=node -Db_lto=true
CONFIGURE_trained = $(GCC) meson setup build/trained -Dprograms=node -Db_lto=true
CONFIGURE_check = $(CLANG) meson setup build/check \
	-Dprograms=node,sim,unit,fuzz $(SANITIZED)
CONFIGURE_fuzz = $(CLANG) meson setup build/fuzz -Dprograms=fuzz $(SANITIZED)
CONFIGURE_threads = $(CLANG) meson setup build/threads -Dprograms=node,unit \
	-Doptimization=1 -Dc_args=-g1 -Dcpp_args=-g1 -Db_sanitize=thread -Db_lundef=false
CONFIGURE_sim = $(GCC) meson setup build/sim -Dprograms=sim,node,unit -Dslow_checks=true \
	-Dwerror=false
CONFIGURE_rates = $(GCC) meson setup build/rates -Dprograms=sim -Dcount_blocks=true \
	-Ddebug=false -Dwerror=false
CROSS = --cross-file $(CURDIR)/build/sysroot/arm64/cross.ini
CONFIGURE_arm64 = meson setup build/arm64/release $(CROSS) -Dprograms=node -Db_lto=true
CONFIGURE_arm64_sim = meson setup build/arm64/sim $(CROSS) -Dprograms=sim,node,unit \
	-Dslow_checks=true -Ddebug=false -Dwerror=false

# $(call build,directory,name,targets): configures once, and anew when the line above has changed;
# Meson says what is missing.
define build
@mkdir -p build
@[ "$$(cat $(1)/configured 2>/dev/null)" = '$(CONFIGURE_$(2))' ] || { rm -rf $(1)/meson-private; \
	$(CONFIGURE_$(2)) >build/configure.log 2>&1 && echo '$(CONFIGURE_$(2))' >$(1)/configured || \
	{ grep ERROR build/configure.log || cat build/configure.log; exit 1; }; }
@ninja -C $(1) --quiet $(3)
endef

# Ninja uses all cores by itself, and a set-up must end before its build begins.
.NOTPARALLEL:
.DEFAULT_GOAL = help
.PHONY: help life setup build build-check build-sim build-all install run quick test test-long test-changed \
	sim soak mutants fuzz bench fmt lint clean deb package-test build-for-prefix build-fuzz build-scale \
	build-released test-threads build-trained image image-files image-test build-tests test-for \
	lint-changed docs build-rates program dist dist-sources dist-test kubernetes-test arm64-test \
	build-unit test-more build-threads proof

help:
	@echo 'make run                  build, then run three nodes on 127.0.0.1:$(PORT) and up'
	@echo 'make test                 every feature once: at most 5 minutes on two cores'
	@echo 'make test-for FILE=path   what concerns one file: usually within 20 s'
	@echo 'make quick                before every commit: at most a minute'
	@echo 'make fmt                  format all that is written here'
	@echo 'make install              below PREFIX=$(PREFIX)'
	@echo
	@echo 'make test-more            sanitizers, real clients, other short tests; installs about 2 GB'
	@echo 'make proof                all that a release needs, in two to three hours; goes on if stopped'
	@echo '                          LIST=1 shows its stages, ONLY=stage runs one, ALL=1 plants all defects'
	@echo 'make test-long            another name for make proof'
	@echo 'make life MINUTES=60      a cluster under load is upgraded, grows, fails and switches over'
	@echo 'make test-changed         long tests that the last commits touch, and a share of the rest'
	@echo 'make test-threads         the tests of sockets, with I/O threads and the thread sanitizer'
	@echo 'make mutants              plant all defects that some test must catch'
	@echo 'make lint                 formatters, linters, types of all that is written here'
	@echo '.ci/run                   test, test-more, lint-changed, test-changed: about 40 minutes'
	@echo 'make sim SEED=n           replay one simulated run, event by event'
	@echo 'make soak SEEDS=from-to   many simulated runs'
	@echo 'make fuzz                 five minutes of fuzzing for each parser'
	@echo 'make bench                measure for about an hour; write the page on performance and bench/results.md'
	@echo
	@echo 'make docs                 the manual as a site with search, in build/site'
	@echo 'make deb                  a package for this Debian release, in build/'
	@echo 'make image                a container image, in build/; image-test also runs it'
	@echo 'make kubernetes-test      run the image with the controllers of Kubernetes'
	@echo 'make dist                 an archive for any Linux, in build/; dist-test also runs it'
	@echo 'make dist-sources         the source code of the libraries in those archives'
	@echo 'make deb ARCH=arm64       a cross build; also for build, dist, image and image-test'
	@echo 'make package-test         run image and archive, and the package in a bare Debian (DEBIAN=trixie)'
	@echo 'make arm64-test           on x86-64: tests under qemu, and both processors in one cluster'
	@echo 'make setup | build | clean'

setup:
	@$(SETUP)

setup-%:
	@$(SETUP) $*

build: setup $(SETUP_CROSS)
ifneq ($(FOREIGN),)
	$(call build,build/arm64/release,arm64)
else
	$(call build,$(BUILD),$(if $(filter build/sim,$(BUILD)),sim,release))
endif

program: $(SETUP_CROSS) $(if $(DOUGONG),,$(if $(FOREIGN),build,build-trained))

build-trained: setup
	$(call build,build/trained,trained,build.ninja)
	@tools/train build/trained

build-check: setup-check
	$(call build,build/check,check)

build-fuzz: setup-check
	$(call build,build/fuzz,fuzz,fuzzers)

build-threads: setup-check
	$(call build,build/threads,threads,dougong tests/unit/test_adapters_uv_io)

build-sim: setup
	$(call build,build/sim,sim,dougong-sim)

build-scale: setup
	$(call build,build/sim,sim,dougong-scale)

build-rates: setup
	$(call build,build/rates,rates,dougong-rates)

# Tests run only the releases, not the builds between them.
build-released: setup
	@for level in $(RELEASES); do \
		tools/build-released $$level >/dev/null || [ $$? -eq 77 ] || exit 1; done

build-unit: setup-test
	$(call build,build/sim,sim,all unit-tests)

build-tests: build-check
	$(call build,build/sim,sim)

build-all: build-tests build

# The systemd unit names the program's path, so the build stays one for PREFIX until the next time.
build-for-prefix: build
	@meson configure $(BUILD) -Dprefix='$(abspath $(PREFIX))' >build/configure.log
	@ninja -C $(BUILD) >>build/configure.log || { cat build/configure.log; exit 1; }

# Files of root in build/ would break the user's next make. So under sudo the owner of the checkout
# builds, and the log of the installation goes.
IS_SUDO = $(filter 0:$(SUDO_UID),$(shell id -u):$(shell stat -c %u .))
install:
	@$(SETUP) --packages
	@$(if $(IS_SUDO),sudo -u '#$(SUDO_UID)') $(MAKE) -s build-for-prefix PREFIX='$(PREFIX)'
	@trap 'rm -f $(BUILD)/meson-logs/install-log.txt' EXIT; \
		meson install -C $(BUILD) --no-rebuild --quiet
	@[ -n '$(DESTDIR)' ] || [ ! -w /etc/ld.so.cache ] || /sbin/ldconfig

docs: setup-docs
	@tools/build-site

deb: setup-deb $(SETUP_CROSS)
	@tools/build-deb $(FOREIGN)

image-files: setup-image-files program
	@tools/build-image files '$(PROGRAM)'

image: setup-image image-files
	@tools/build-image archive

image-test: setup-image-test image
	@$(FOREIGN:%=tools/emulate %) tests/package/test_image.py

kubernetes-test: setup-kubernetes-test image
	@tests/package/test_kubernetes.py

dist: setup-dist program
	@$(if $(DOUGONG),,ninja -C $(dir $(PROGRAM)) --quiet install/dougong.1 install/dougong)
	@tools/build-dist '$(PROGRAM)'

dist-sources: setup-dist-sources

dist-test: setup-dist-test dist
	@$(FOREIGN:%=tools/emulate %) tests/package/test_archive.py

# DOUGONG_ARM64 may name a program for arm64 that is built already.
package-test: setup-package-test image-test dist-test
	@DEBIAN='$(DEBIAN)' MORE='$(MORE)' tests/package/test_package.py
	@if dpkg --compare-versions "$$(uname -r | cut -d. -f1,2)" lt 6.7; then \
		echo 'SKIPPED the archive under qemu: tools/emulate needs Linux 6.7'; \
	elif [ "$$(uname -m)" = x86_64 ]; then \
		$(MAKE) -s dist-test ARCH=arm64 DOUGONG='$(DOUGONG_ARM64)'; fi

run: build
	@exec $(BUILD)/dougong local --nodes 3 --data build/run --port $(PORT)

test-for: setup-more
	$(call build,build/sim,sim,build.ninja)
	@tools/run-tests for --file '$(FILE)' $(if $(ALL),--all)

quick: build-tests
	@tools/run-tests quick

test: setup-test build-unit
	@tools/run-tests test

test-more: setup-more build-tests
	@tools/run-tests more

# The proof sets up and builds what each of its stages needs.
proof: setup
	@exec tools/proof $(ONLY) $(if $(ALL),--all-defects) $(if $(LIST),--list)

test-long: proof

life: build
	@DOUGONG=$(BUILD)/dougong tests/process/life/hour.py $(if $(MINUTES),--minutes $(MINUTES))

test-changed: setup-long build-all
	@tools/run-tests changed

arm64-test: setup-arm64-test setup-cross-arm64
	@tools/emulate arm64 true # If this fails, nothing need be built.
	$(call build,build/sim,sim,dougong dougong-sim)
	$(call build,build/arm64/sim,arm64_sim,dougong dougong-sim unit-tests)
	@tools/emulate arm64 tools/run-tests arm64 $(ONLY)

test-threads: setup-test build-threads
	@tools/run-tests threads

sim: build-sim
	@exec build/sim/dougong-sim run --seed $(SEED) $(if $(PLAN),--plan $(PLAN)) \
		$(if $(LAYOUT),--layout $(LAYOUT)) --trace

soak: build-check build-sim
	@tools/run-tests soak --seeds $(SEEDS)

mutants: setup-mutants build-sim
	@tools/mutants

fuzz:
	@tools/run-tests fuzz --seconds 300

bench: setup-bench build build-trained build-rates
	@bench/run page

fmt: setup-lint
	@tools/lint --fix

lint: setup-lint build-check
	@tools/lint

lint-changed: setup-lint build-check
	@tools/lint --changed

clean:
	@rm -rf build
