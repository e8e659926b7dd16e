# shellcheck shell=bash
# What the scripts share: strict mode, the project's root, messages, steps with their durations, test runs.
# Sourced, never run. It must not start anything by itself.
set -euo pipefail

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
cd "$root"
logs="$root/.build/logs"
mocra=${MOCRA_BINARY:-$root/.build/debug/mocra}

say() { printf '%s\n' "$*"; }
fail() {
    printf 'error: %s\n' "$*" >&2
    exit 1
}

# Each step's name, seconds and result, for step_summary; and what the failed ones said last.
step_lines=()
step_failures=()
step_failed=0
# The exit code of the last step.
step_code=0

# skip TEXT: records what did not run, and why. Nested scripts inherit the file, so every enclosing summary
# lists the skip.
skips=()
skip() {
    skips+=("$1")
    [ -z "${MOCRA_TEST_SKIPS-}" ] || say "$1" >>"$MOCRA_TEST_SKIPS"
}

# step NAME COMMAND…: a header, the command, its duration. A failing step does not stop those that follow.
step() {
    local name=$1 start result=ok output
    shift
    start=$SECONDS
    mkdir -p "$logs"
    output=$(mktemp "$logs/step.XXXXXX")
    printf '\n== %s\n' "$name"
    # The command runs in a shell of its own, so that `set -e` holds inside it (an `if` would switch it off).
    set +e
    (
        set -e
        MOCRA_TEST_SKIPS=$output.skips "$@"
    ) 2>&1 | tee "$output"
    step_code=${PIPESTATUS[0]}
    set -e
    if [ "$step_code" -ne 0 ]; then
        result=FAILED
        step_failed=1
        step_failures+=("$(printf '== why "%s" failed\n' "$name" && tail -n 12 "$output")")
    fi
    local line
    if [ -s "$output.skips" ]; then
        while IFS= read -r line; do skip "$name: $line"; done <"$output.skips"
        name+=" ($(wc -l <"$output.skips") skipped)"
    fi
    rm -f "$output" "$output.skips"
    line=$(printf '%-7s %5d s  %s' "$result" "$((SECONDS - start))" "$name")
    step_lines+=("$line")
    printf -- '-- %s: %s, %d s\n' "$name" "$result" "$((SECONDS - start))"
}

# built WHAT: whether the last step, a build, passed. If not, records WHAT as skipped.
built() {
    [ "$step_code" -ne 0 ] || return 0
    skip "$1: the build failed"
    return 1
}

# Prints all steps, then once more why some failed, and ends the script: 0 when each went well. The reasons
# come last, because the end of a long output is what is read first.
step_summary() {
    printf '\n== summary (%d s)\n' "$SECONDS"
    printf '%s\n' "${step_lines[@]}"
    [ "${#skips[@]}" -eq 0 ] || printf 'skipped  %s\n' "${skips[@]}"
    [ "${#step_failures[@]}" -eq 0 ] || printf '\n%s\n' "${step_failures[@]}"
    exit "$step_failed"
}

# The folder of the toolchain that `swift` runs: its clang, llvm-symbolizer and sanitizer libraries are there.
toolchain_bin() {
    local resources
    resources=$(swift -print-target-info | sed -n 's/^ *"runtimeResourcePath": "\(.*\)",*$/\1/p')
    [ -x "$resources/../../bin/clang" ] || fail "no clang beside Swift's own libraries ($resources)"
    (cd "$resources/../../bin" && pwd)
}

# quiet NAME COMMAND…: output to .build/logs/NAME.log; shown when the command fails.
quiet() {
    local log="$logs/$1.log"
    shift
    mkdir -p "$logs"
    if ! "$@" >"$log" 2>&1; then
        # Without the lines that only tell how far it came.
        grep -v -E '^\[[0-9]+/[0-9]+\] ' "$log" | tail -n 60
        fail "$* (the whole output: $log)"
    fi
}

# unpack_source SHA256 ADDRESS…: unpacks a library's source into the temporary directory $work, and sets
# $address to the one that worked.
unpack_source() {
    local tool
    for tool in curl make cc c++ perl strip; do
        command -v "$tool" >/dev/null || fail "there is no $tool: run scripts/bootstrap --package"
    done
    work=$(mktemp -d)
    trap 'rm -rf "$work"' EXIT
    for address in "${@:2}" ''; do
        [ -n "$address" ] || fail "cannot download $2"
        if curl --fail --silent --show-error --location --output "$work/source" "$address"; then break; fi
    done
    sha256sum --check --status <<<"$1  $work/source" || fail "$address has the wrong checksum"
    tar -xf "$work/source" -C "$work" --strip-components=1 --no-same-owner
}

# Options of every build; changing them rebuilds everything. The editor index (see Tests/XCTMain.swift) and
# debug information only slow a build down. Set MOCRA_DEBUG_INFO=dwarf to use a debugger.
build_options=(--disable-index-store -debug-info-format "${MOCRA_DEBUG_INFO:-none}" -Xswiftc -use-ld=lld)
build_debug() { quiet build-debug swift build --build-tests "${build_options[@]}"; }

# Prints the linker options for RocksDB's static library, if the system is known to have a usable one. The
# shared library takes 8 ms to load, also in commands that keep no state.
static_rocksdb() {
    local archive
    archive=$(cc -print-file-name=librocksdb.a)
    [[ -f /etc/debian_version && $archive == /* ]] || return 0
    printf '%s\n' "$archive" --push-state --as-needed
    objdump -p "${archive%.a}.so" | sed -n 's/^ *NEEDED *lib/-l:lib/p'
    say --pop-state
}

# build_optimized_except MODULE,… PRODUCT: a release build in which those Swift modules are not optimized,
# which compiles them in a third of the time. Modules that are up to date stay as they are.
# - The Swift runtime is linked statically, so the same binaries can be installed and packaged.
# - The toolset gives the packages that mocra depends on Package.swift's protection of actor hops. It also
#   compiles in the metadata of generic types, which the runtime would otherwise search for at start-up.
build_optimized_except() {
    local option linker options
    options=(-c release --static-swift-stdlib --toolset "$root/scripts/release-toolset.json")
    mapfile -t linker < <(static_rocksdb)
    if [ "${#linker[@]}" -gt 0 ]; then
        for option in -Xfrontend -disable-autolink-library -Xfrontend rocksdb; do
            options+=(-Xswiftc "$option")
        done
    fi
    # These two shorten the start of a command. Packed relocations need glibc 2.36.
    linker+=(--no-export-dynamic)
    if { say "glibc 2.36" && getconf GNU_LIBC_VERSION; } | sort -C -V; then
        linker+=(-zpack-relative-relocs)
    fi
    for option in "${linker[@]}"; do options+=(-Xlinker "$option"); done
    MOCRA_UNOPTIMIZED=$1 swift build "${options[@]}" "${build_options[@]}" --product "$2"
}

# Code that runs once at start-up or never, or whose generic code is compiled by the module that uses it.
# ArgumentParser is not listed: unoptimized, it adds a sixth to the CPU time of a short command.
cold_modules=mocra,ArgumentParserToolInfo,Yams
cold_modules+=,AsyncAlgorithms,OrderedCollections,NIOExtras,NIOEmbedded

# build_release PRODUCT…: builds into $release.
# shellcheck disable=SC2034
release=$root/.build/release
build_release() {
    local product marker module
    # What make run has left unoptimized is compiled again. The rest of its build is reused.
    # $release does not exist yet after a build that was interrupted.
    for marker in "$root"/.build/*-linux-*/release/*.build/unoptimized; do
        module=$(basename "${marker%.build/*}")
        [[ ! -e $marker || ,$cold_modules, == *",$module,"* ]] || rm -f "${marker%/*}"/*.o
    done
    for product in "$@"; do build_optimized_except "$cold_modules" "$product"; done
}

# side_by_side FUNCTION FUNCTION: for two test processes that each keep at most about one core busy.
side_by_side() {
    local first second code=0
    "$1" &
    first=$!
    "$2" &
    second=$!
    wait "$first" || code=1
    wait "$second" || code=1
    return "$code"
}

# How many tests run at once. Were it all, each would wait for the processor behind hundreds of others, with
# its deadlines running; instrumented ones are slower still.
test_width=8

# run_tests NAME TARGETS [BUILD_DIRECTORY]: runs the built tests of the space-separated targets, or those that
# match $test_filter, except those that match $test_skip. A filter that matches nothing is a failure.
run_tests() {
    local targets=$2 log="$logs/$1.log" code=0 line
    mkdir -p "$logs"
    "${3:-.build}/debug/mocraPackageTests.xctest" --testing-library swift-testing \
        --experimental-maximum-parallelization-width "$test_width" \
        --filter "${test_filter:-^(${targets// /|})\\.}" ${test_skip:+--skip "$test_skip"} \
        >"$log" 2>&1 || code=$?
    while IFS= read -r line; do
        skip "${line#* }"
    done < <(grep -a -E '^[^ ]+ (Test|Suite) .* skipped(: ".*"|[.])$' "$log")
    if [ "$code" -ne 0 ]; then
        # What passed or only started is noise here; the rest is the failure, or a sanitizer's report.
        grep -a -v -e ' passed after [0-9.]* seconds' -e ' started\.$' -e '^. Test case ' "$log" || cat "$log"
        # The failed expectations in one place, at the end.
        say "-- what failed:"
        grep -a -A 2 -e ' recorded an issue ' -e '^SUMMARY: ' "$log" | grep -a -v '^[✔◇]' | head -n 10 || true
        fail "tests failed with exit code $code (the whole output: $log)"
    fi
    grep -a -E 'Test run with [1-9][0-9]* tests? in .* passed' "$log" \
        || fail "no test ran in $targets (the whole output: $log)"
}

# The tests that start processes, on the binary $mocra. scripts/test and the release tests share them.
process_test() { .build/python/bin/python "Tests/Process/$1" "$mocra" "${@:2}"; }
cluster_tests() { process_test Cluster/quick.py; }
queue_tests() { process_test Queues/quick.py; }
stream_tests() { process_test Queues/streams.py && process_test Queues/shard_streams.py; }
shard_tests() { process_test Cluster/shards.py; }
module_tests() { process_test Cluster/shard_modules.py && process_test Cluster/shard_redirects.py; }
fault_tests() { process_test Cluster/node_faults.py --only lost_the_broker; }
journal_tests() { process_test Cluster/lost_tails.py --only running_owners; }
content_tests() {
    process_test Content/content.py && process_test Content/bodies.py \
        && process_test Content/documents.py && process_test Content/links.py
}
file_tests() { process_test Content/files.py && process_test Content/modules.py; }
identity_tests() { process_test Publishers/identity.py --only "every_request|unused_features"; }
usage_tests() { process_test Publishers/usage.py --only "reaches_no_item|callers_of_a_node"; }
browser_tests() {
    process_test Browser/quick.py && process_test Browser/guards.py --only test_without_the_namespace
}
encryption_tests() { process_test Encryption/encryption.py; }
backup_tests() { process_test Encryption/backups.py; }
recrawl_tests() { process_test Recrawl/recrawls.py && process_test Recrawl/readings.py; }
restore_tests() { process_test Restores/restores.py && process_test Restores/tables.py; }
stored_data() { Tests/Compatibility/stored_data.py check "$mocra"; }
cluster_data() { .build/python/bin/python Tests/Compatibility/cluster_data.py "$mocra"; }
sink_tests() {
    process_test Sinks/contract.py && process_test Sinks/routing.py --only '^(?!.*(sharded|kills))'
}
format_tests() {
    process_test Sinks/parquet.py && process_test Sinks/s3.py && process_test Sinks/s3_services.py \
        && process_test Sinks/bad_input.py
}
operator_tests() { process_test Cluster/operator_tools.py; }
scraping_tests() { process_test Scraping/quick.py; }
spider_tests() { process_test Python/commands.py && process_test Python/parity.py; }
worker_tests() { process_test Python/failures.py; }
scrape_api_tests() { process_test ScrapeAPI/quick.py && process_test ScrapeAPI/reports.py; }
account_tests() { process_test Accounts/quick.py && process_test Accounts/isolation.py; }
region_tests() { process_test Accounts/regions.py && process_test Cluster/history.py; }
outage_tests() { process_test Reachability/outages.py; }
list_tests() {
    process_test Reachability/lists.py && process_test Reachability/certificates.py \
        && process_test Reachability/shared_connections.py
}
integration_tests() { MOCRA_BINARY=$mocra run_tests integration IntegrationTests; }
process_test_steps() {
    step "integration tests" integration_tests
    step "clusters and task queues" side_by_side cluster_tests queue_tests
    step "sharded crawls" side_by_side shard_tests module_tests
    step "lost brokers and journals" side_by_side fault_tests journal_tests
    step "content, files and link checks" side_by_side content_tests file_tests
    step "signed requests and usage preferences" side_by_side identity_tests usage_tests
    step "outages and URL lists" side_by_side outage_tests list_tests
    step "sinks" side_by_side sink_tests format_tests
    step "scrapers and operator tools" side_by_side scraping_tests operator_tests
    step "encryption and backups" side_by_side encryption_tests backup_tests
    step "rendering" browser_tests
    step "Python spiders" side_by_side spider_tests worker_tests
    step "recrawls and restores" side_by_side recrawl_tests restore_tests
    step "task streams, scrape API and MCP" side_by_side stream_tests scrape_api_tests
    step "accounts, regions and finished runs" side_by_side account_tests region_tests
    step "data stored by released versions" side_by_side stored_data cluster_data
    step "actor isolation" "$(dirname "$mocra")/IsolationCheck"
}
