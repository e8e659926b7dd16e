# The front door: each target is one script, so that all of them also work without make.
.PHONY: help run run-cluster check test test-full build install docs lint format sanitize fuzz
.PHONY: bench soak dist wheel audit package verify size clean

help:
	@echo 'make run [URL=…] [ARGS=…]   crawl the built-in demo site and verify the result, or crawl URL'
	@echo 'make run-cluster            crawl the demo site on three local nodes, and kill the leader'
	@echo '  [BROKER=nats|HOST:PORT]   as one sharded run, with NATS or with your Kafka broker'
	@echo 'make check                  the quick check: lint, unit tests and the engine in memory'
	@echo 'make test                   lint, unit tests, integration tests and fuzz corpora'
	@echo 'make test-full [PART=…]     every check, or the named parts: test variants busy release drivers'
	@echo '                            portable crash sites applications reachability cluster upgrade queues'
	@echo '                            browser sinks encryption scrape publishers docs python deploy'
	@echo '                            dist fuzz address thread (or both: sanitizers) consumers'
	@echo 'make build                  release build of mocra and mocra-bench'
	@echo 'make install [PREFIX=…]     install both, with shell completions (default: /usr/local)'
	@echo 'make docs                   API reference of the libraries, in .build/docs'
	@echo 'make lint                   formatters, linters and repository rules'
	@echo 'make format                 apply the formatters'
	@echo 'make sanitize               tests under ASan, UBSan and TSan'
	@echo 'make fuzz [TIME=60]         fuzz each parser for TIME seconds'
	@echo 'make bench [ROUNDS=3]       compare the fetch client with wrk, h2load and libcurl'
	@echo 'make soak                   crawl the demo site through 500 kills (MOCRA_CRASH_KILLS)'
	@echo 'make dist                   build a relocatable archive and its CycloneDX file'
	@echo 'make wheel                  build the Python wheels of mocra-crawler, with and without mocra'
	@echo 'make audit [SBOM=…]         check that file, or SBOM, for known vulnerabilities with Grype'
	@echo 'make package                build the Debian package'
	@echo 'make verify                 install and run that package in a clean Debian root'
	@echo 'make size                   size of the packaged binary, by component'
	@echo 'make clean                  remove .build'

# URL reaches the script through the environment, so that no character in it means anything to a shell.
run: export URL := $(URL)
run:
	@scripts/bootstrap
	@scripts/run-demo $(ARGS)

run-cluster:
	@scripts/bootstrap $(if $(filter nats,$(BROKER)),--nats)
	@scripts/run-cluster

check:
	@scripts/bootstrap --test
	@scripts/test --check

test:
	@scripts/bootstrap --test
	@scripts/test

test-full:
	@scripts/bootstrap --full
	@scripts/test-full $(PART)

install:
	@scripts/bootstrap
	@scripts/install

build:
	@scripts/bootstrap
	@scripts/build

docs:
	@scripts/bootstrap
	@scripts/docs

lint:
	@scripts/bootstrap --test
	@scripts/lint

format:
	@scripts/bootstrap --test
	@scripts/lint --fix

sanitize:
	@scripts/bootstrap --test
	@scripts/sanitize

fuzz:
	@scripts/bootstrap --test
	@scripts/fuzz $(or $(TIME),60)

bench:
	@scripts/bootstrap --bench
	@scripts/bench $(or $(ROUNDS),3)

soak:
	@scripts/bootstrap --test
	@scripts/soak

dist:
	@scripts/bootstrap --package
	@scripts/dist
	@scripts/sbom .build/dist/mocra-*.tar.xz

wheel:
	@scripts/bootstrap --package
	@scripts/wheel

audit: export SBOM := $(SBOM)
audit: $(if $(SBOM),,dist)
	@scripts/audit $${SBOM:+"$$SBOM"}

package:
	@scripts/bootstrap --package
	@scripts/package

verify:
	@scripts/bootstrap --package
	@ls .build/package/mocra_*.deb >/dev/null 2>&1 || scripts/package
	@scripts/check-container

size:
	@scripts/bootstrap
	@scripts/size

clean:
	rm -rf .build
