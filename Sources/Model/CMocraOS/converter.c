#include <errno.h>
#include <signal.h>
#include <spawn.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include "mocra_converter.h"

enum { COMMAND_BYTES_MAX = 256 };

static int add_files(posix_spawn_file_actions_t *actions, int input, int output, int errors) {
    int error = posix_spawn_file_actions_adddup2(actions, input, STDIN_FILENO);
    if (error == 0) error = posix_spawn_file_actions_adddup2(actions, output, STDOUT_FILENO);
    if (error == 0) error = posix_spawn_file_actions_adddup2(actions, errors, STDERR_FILENO);
#if __GLIBC_PREREQ(2, 34)
    if (error == 0) error = posix_spawn_file_actions_addclosefrom_np(actions, STDERR_FILENO + 1);
#endif
    return error;
}

static int spawn(pid_t *process, const char *command, const posix_spawn_file_actions_t *actions) {
    char words[COMMAND_BYTES_MAX];
    if (strlen(command) >= sizeof words) return E2BIG;
    strcpy(words, command);
    char *arguments[COMMAND_BYTES_MAX + 1] = {0};
    size_t count = 0;
    for (char *rest = words; rest != NULL;) arguments[count++] = strsep(&rest, " ");
    // The program parses untrusted input, and our environment may hold secrets.
    char *const environment[] = {"LC_ALL=C", NULL};
    posix_spawnattr_t attributes;
    int error = posix_spawnattr_init(&attributes);
    if (error != 0) return error;
    sigset_t signals;
    sigemptyset(&signals);
    posix_spawnattr_setsigmask(&attributes, &signals);
    sigfillset(&signals);
    posix_spawnattr_setsigdefault(&attributes, &signals);
    // A separate process group shields the converter from Ctrl-C, so a crawl can finish its pages in flight.
    posix_spawnattr_setflags(&attributes,
                             POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF | POSIX_SPAWN_SETPGROUP);
    error = posix_spawnp(process, arguments[0], actions, &attributes, arguments, environment);
    posix_spawnattr_destroy(&attributes);
    return error;
}

// Lowers a resource limit, but never raises it.
static int lower_limit(pid_t process, enum __rlimit_resource resource, uint64_t value) {
    struct rlimit limit;
    if (prlimit(process, resource, NULL, &limit) != 0) return errno;
    if (value < limit.rlim_cur) limit.rlim_cur = value;
    limit.rlim_max = limit.rlim_cur;
    return prlimit(process, resource, &limit, NULL) == 0 ? 0 : errno;
}

int mocra_converter_start(const char *command, int input, int output, int errors,
                          mocra_converter_limits limits) {
    posix_spawn_file_actions_t actions;
    int error = posix_spawn_file_actions_init(&actions);
    if (error != 0) return -error;
    pid_t process = 0;
    // The program shares the offset, which may be at the end of what was just written.
    lseek(input, 0, SEEK_SET);
    error = add_files(&actions, input, output, errors);
    if (error == 0) error = spawn(&process, command, &actions);
    posix_spawn_file_actions_destroy(&actions);
    if (error != 0) return -error;
    // posix_spawn cannot set limits, and fork would copy the page tables of a large process.
    error = lower_limit(process, RLIMIT_AS, limits.address_bytes);
    if (error == 0) error = lower_limit(process, RLIMIT_DATA, limits.data_bytes);
    if (error == 0) error = lower_limit(process, RLIMIT_FSIZE, limits.output_bytes);
    if (error == 0) error = lower_limit(process, RLIMIT_CPU, limits.cpu_seconds);
    if (error == 0) error = lower_limit(process, RLIMIT_CORE, 0);
    if (error == 0) return process;
    mocra_converter_kill(process);
    return -error;
}

bool mocra_converter_poll(int process, int *status) {
    int raw = 0;
    pid_t ended = waitpid(process, &raw, WNOHANG);
    if (ended == 0 || (ended < 0 && errno == EINTR)) return false;
    // If SIGCHLD is ignored, the status is lost and counts as success.
    *status = WIFSIGNALED(raw) ? -WTERMSIG(raw) : WEXITSTATUS(raw);
    return true;
}

void mocra_converter_kill(int process) {
    kill(-process, SIGKILL);
    while (waitpid(process, NULL, 0) < 0 && errno == EINTR) {}
}
