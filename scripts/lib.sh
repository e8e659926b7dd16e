# shellcheck shell=bash
# What the scripts share: strict mode, the project's root, messages, steps with their durations, test runs.
# Sourced, never run. It must not start anything by itself.
set -euo pipefail

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
cd "$root"
logs="$root/.build/logs"
mocra=${MOCRA_TEST_BINARY:-$root/.build/debug/mocra}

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

# run_step OUTPUT COMMAND…: writes the exit code and duration to OUTPUT.result. Call it in a subshell.
run_step() {
    local start=$SECONDS
    # The command runs in a shell of its own, so that `set -e` holds inside it (an `if` would switch it off).
    set +e
    (
        set -e
        MOCRA_TEST_SKIPS=$1.skips "${@:2}"
    ) 2>&1
    say "$? $((SECONDS - start))" >"$1.result"
}

# record_step NAME OUTPUT: adds an ended step to the summary. A step without a result was killed, and fails.
record_step() {
    local name=$1 output=$2 result=ok seconds=0 line
    step_code=1
    [ ! -s "$output.result" ] || read -r step_code seconds <"$output.result"
    if [ "$step_code" -ne 0 ]; then
        result=FAILED
        step_failed=1
        step_failures+=("$(printf '== why "%s" failed\n' "$name" && tail -n 12 "$output")")
    fi
    if [ -s "$output.skips" ]; then
        while IFS= read -r line; do skip "$name: $line"; done <"$output.skips"
        name+=" ($(wc -l <"$output.skips") skipped)"
    fi
    rm -f "$output" "$output.skips" "$output.result"
    step_lines+=("$(printf '%-7s %5d s  %s' "$result" "$seconds" "$name")")
    printf -- '-- %s: %s, %d s\n' "$name" "$result" "$seconds"
}

new_step_output() { mkdir -p "$logs" && mktemp "$logs/step.XXXXXX"; }

# step NAME COMMAND…: a header, the command, its duration. A failing step does not stop those that follow.
step() {
    local output
    output=$(new_step_output)
    printf '\n== %s\n' "$1"
    run_step "$output" "${@:2}" | tee "$output"
    record_step "$1" "$output"
}

# The steps that run in the background, by process id, and how many may. Most suites spend much of their time
# waiting for servers and timers, so three fit on two cores, and six while half a core is idle.
started_names=()
started_outputs=()
step_jobs=${MOCRA_TEST_JOBS:-3}
step_jobs_when_idle=${MOCRA_TEST_JOBS:-6}
# How often a long step shows its progress. The output of one in the background appears only at its end.
progress_seconds=30
is_background=0

# start_step NAME COMMAND…: runs a step in the background, within $step_jobs and $step_jobs_when_idle.
start_step() {
    local output
    [[ $step_jobs =~ ^[1-9][0-9]*$ ]] || fail "MOCRA_TEST_JOBS must be a positive number, not \"$step_jobs\""
    wait_for_steps "$((step_jobs - 1))" "$((step_jobs_when_idle - 1))"
    output=$(new_step_output)
    (
        # A background job would ignore Ctrl-C.
        trap - INT QUIT
        exec >"$output"
        # shellcheck disable=SC2030
        is_background=1
        run_step "$output" "${@:2}"
    ) &
    started_names[$!]=$1
    started_outputs[$!]=$output
}

# idle_ticks ROOT: the idle time of all cores since boot, in hundredths of a second. That includes iowait, as
# which Linux counts a wait for io_uring. It stays 0 under a CPU quota (cgroup v2 or v1) or an affinity mask,
# because the idle cores may then be out of reach, and if /proc/stat is unreadable. $step_jobs then applies.
idle_ticks() {
    local cgroup=$1/sys/fs/cgroup
    if grep -q -s '^[0-9]' "$cgroup/cpu.max" "$cgroup/cpu/cpu.cfs_quota_us"; then
        say 0
    else
        awk -v usable="$(nproc)" '$1 == "cpu" { idle = $5 + $6 } /^cpu[0-9]/ { cores++ }
            END { printf "%.0f\n", (cores <= usable ? idle : 0) }' "$1/proc/stat" 2>/dev/null || say 0
    fi
}

# wait_for_steps COUNT [IDLE_COUNT]: prints background steps as they end, until at most COUNT are running, or
# IDLE_COUNT after a second in which half a core was idle. It polls, because `wait -n` misses a job that ended
# before the call.
wait_for_steps() {
    local id shown=$SECONDS ticks='' ticks_before idle_polls=0
    while true; do
        for id in "${!started_names[@]}"; do
            if [[ ! -s ${started_outputs[id]}.result && -d /proc/$id ]]; then continue; fi
            printf '\n== %s\n' "${started_names[id]}"
            cat "${started_outputs[id]}"
            record_step "${started_names[id]}" "${started_outputs[id]}"
            unset "started_names[id]" "started_outputs[id]"
        done
        [ "${#started_names[@]}" -gt "$1" ] || return 0
        ((idle_polls < 2 || ${#started_names[@]} > ${2:-0})) || return 0
        if [ "$((SECONDS - shown))" -ge "$progress_seconds" ]; then
            printf '   running: %s\n' "${started_names[@]}"
            shown=$SECONDS
        fi
        ticks_before=${ticks:-$(idle_ticks /)}
        sleep 0.5
        ticks=$(idle_ticks /)
        # An idle core adds 50 ticks per poll.
        idle_polls=$((ticks - ticks_before >= 25 ? idle_polls + 1 : 0))
    done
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
    wait_for_steps 0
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

# logged LOG COMMAND…: sends the output to LOG, and shows its last line while the command runs.
logged() {
    local status
    # The explicit exit keeps the subshell, and so the pipe, open until the command ends.
    { "${@:2}" >"$1" 2>&1 || exit; } | while true; do
        status=0
        read -r -t "$progress_seconds" || status=$?
        [ "$status" -gt 128 ] || break
        # shellcheck disable=SC2031
        [ "$is_background" = 1 ] || printf '   %.100s\n' "$(tail -n 1 "$1")"
    done
}

# quiet NAME COMMAND…: output to .build/logs/NAME.log; shown when the command fails.
quiet() {
    local log="$logs/$1.log"
    shift
    mkdir -p "$logs"
    if ! logged "$log" "$@"; then
        # Without progress lines.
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

# serve_https DIRECTORY CERTIFICATE KEY [ADDRESS]: starts a server, by default on loopback. Sets $port, and
# $server to its process.
# shellcheck disable=SC2034
serve_https() {
    exec 3< <(exec python3 -u - "$@" 2>"$logs/dist-site.log" <<'END'
import functools, http.server, ssl, sys
handler = functools.partial(http.server.SimpleHTTPRequestHandler, directory=sys.argv[1])
server = http.server.ThreadingHTTPServer(((sys.argv[4:] or ["127.0.0.1"])[0], 0), handler)
context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
context.load_cert_chain(sys.argv[2], sys.argv[3])
server.socket = context.wrap_socket(server.socket, server_side=True)
print(server.server_port)
server.serve_forever()
END
    )
    server=$!
    read -r -t 30 port <&3 || fail "the site did not start: see $logs/dist-site.log"
}

# Options of every build; changing them rebuilds everything. The editor index (see Tests/XCTMain.swift) and
# debug information only slow a build down. Set MOCRA_DEBUG_INFO=dwarf to use a debugger.
build_options=(--disable-index-store -debug-info-format "${MOCRA_DEBUG_INFO:-none}" -Xswiftc -use-ld=lld)
# With this toolset, scripts/swiftc compiles each module in one job at first, and incrementally afterwards.
debug_options=("${build_options[@]}" --toolset "$root/scripts/debug-toolset.json")

# tag_snapshot DIRECTORY: a repository with this working tree as 1.0.0. SwiftPM is strictest with a tag.
tag_snapshot() {
    local git=(env GIT_CONFIG_GLOBAL=/dev/null git --git-dir "$1" --work-tree "$root")
    git init -q --bare "$1"
    "${git[@]}" add Package.swift Sources Tests examples perf/codable
    "${git[@]}" -c user.name=test -c user.email=test@localhost commit -q -m snapshot
    "${git[@]}" tag 1.0.0
}

# swift_build ARGUMENT…: `swift build`, made quicker in two ways.
swift_build() {
    local name jemalloc environment=()
    # SwiftPM compiles every package's manifest again, for about 20 s, if any environment variable changes.
    for name in "${!MOCRA_TEST_@}" "${!MAKE@}" MFLAGS URL ARGS PART OLDPWD SHLVL; do
        environment+=(-u "$name")
    done
    # With jemalloc and huge pages, the compiler takes 5 to 20% less CPU, depending on the machine.
    jemalloc=$(cc -print-file-name=libjemalloc.so.2)
    if [[ $jemalloc == /* && -z ${LD_PRELOAD-} ]]; then
        environment+=("LD_PRELOAD=$jemalloc" MALLOC_CONF=thp:always)
    fi
    env "${environment[@]}" swift build "$@"
}

build_debug() { quiet build-debug swift_build --build-tests "${debug_options[@]}"; }
build_debug_product() { swift_build "${debug_options[@]}" --product "$1"; }

# Prints the options with which the toolchain's other programs can import the modules of the debug build.
import_options() {
    local map bin=$root/.build/debug
    printf '%s\n' -I "$bin/Modules"
    for map in "$root"/Sources/System/*/module.modulemap "$bin"/C*.build/module.modulemap \
        "$root"/.build/checkouts/*/Sources/*/include/module.modulemap; do
        printf '%s\n' -I "${map%/*}"
    done
    # CMocraContent includes the headers of these two.
    for map in CMocraHTML CMocraJSON; do
        printf '%s\n' -I "$root/Sources/Parsing/$map/include"
        printf '%s\n' -Xcc "-fmodule-map-file=$bin/$map.build/module.modulemap"
    done
}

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
    # This shortens the start of a command. Packed relocations would too, but glibc 2.34 cannot load them.
    linker+=(--no-export-dynamic)
    for option in "${linker[@]}"; do options+=(-Xlinker "$option"); done
    # The binary's own time would hide an edit made during the build, and stays old if nothing is linked.
    mkdir -p .build/stamps
    touch ".build/stamps/$2.started"
    MOCRA_UNOPTIMIZED=$1 swift_build "${options[@]}" "${build_options[@]}" --product "$2" || return
    mv ".build/stamps/$2.started" ".build/stamps/$2"
}

# is_up_to_date PRODUCT: whether no source has changed since its last successful release build began.
is_up_to_date() {
    local stamp=.build/stamps/$1
    [[ -x $release/$1 && -e $stamp && -z $(find Package.swift Sources -newer "$stamp" -print -quit) ]]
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
    # What make run URL=… has left unoptimized is compiled again. The rest of its build is reused.
    # $release does not exist yet after a build that was interrupted.
    for marker in "$root"/.build/*-linux-*/release/*.build/unoptimized; do
        module=$(basename "${marker%.build/*}")
        [[ ! -e $marker || ,$cold_modules, == *",$module,"* ]] || rm -f "${marker%/*}"/*.o
    done
    for product in "$@"; do build_optimized_except "$cold_modules" "$product" || return; done
}

# How many tests run at once. Were it all, each would wait for the processor behind hundreds of others, with
# its deadlines running; instrumented ones are slower still.
test_width=8

# run_tests NAME TARGETS [BUILD_DIRECTORY]: runs the built tests of the space-separated targets, or those that
# match $test_filter, except those that match $test_skip. A filter that matches nothing is a failure.
run_tests() {
    local targets=$2 log="$logs/$1.log" code=0 line
    mkdir -p "$logs"
    logged "$log" "${3:-.build}/debug/mocraPackageTests.xctest" --testing-library swift-testing \
        --experimental-maximum-parallelization-width "$test_width" \
        --filter "${test_filter:-^(${targets// /|})\\.}" ${test_skip:+--skip "$test_skip"} || code=$?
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

# The tests that start processes, on the binary $mocra. pytest.ini describes the markers of the Python ones.
process_test() { MOCRA_TEST_BINARY=$mocra "${test_python:-.build/python/bin/python}" -m pytest "$@"; }
integration_tests() { MOCRA_TEST_BINARY=$mocra run_tests "${1:-integration}" IntegrationTests; }

# each_suite RUNNER MARKERS [OPTION…]: gives each Python file with matching tests to `step` or `start_step`.
# Each gets a process of its own, because some tests change their process's environment or network.
# With $suite_path, only the files at that path count.
each_suite() {
    local found suites index name collect=(--collect-only --verbosity=-2 -m "$2" "${@:3}")
    if ! found=$(process_test "${collect[@]}" ${suite_path:+"$suite_path"} 2>&1); then
        step "collection of \"$2\"" fail "$found"
        return
    fi
    mapfile -t suites < <(sed -n 's/^\(Tests.*\.py\): [0-9]*$/\1/p' <<<"$found")
    [ "${#suites[@]}" -gt 0 ] || step "collection of \"$2\"" fail "no suite in: $found"
    for index in "${!suites[@]}"; do
        name="${suites[index]#Tests/} [$((index + 1))/${#suites[@]}]"
        "$1" "${name#Process/}" process_test "${suites[index]}" -m "$2" "${@:3}"
    done
}

# start_process_tests MARKERS [OPTION…]: returns while the last suites are still running.
start_process_tests() {
    # These mostly wait for failing hosts, so they run beside the Python suites. The others fill the machine.
    local waiting='^IntegrationTests\.(BadInput|Crash|HostileCrawl)Tests'
    test_skip=$waiting step "integration tests" integration_tests
    test_filter=$waiting start_step "integration tests of kills and timeouts" integration_tests waiting
    each_suite start_step "$@"
    start_step "actor isolation" "$(dirname "$mocra")/IsolationCheck"
}
