// Runs a document converter in a child process with resource limits.
#ifndef MOCRA_CONVERTER_H
#define MOCRA_CONVERTER_H

#include <stdbool.h>
#include <stdint.h>

typedef struct mocra_converter_limits {
    uint64_t address_bytes;
    uint64_t data_bytes;
    uint64_t output_bytes;
    uint64_t cpu_seconds;
} mocra_converter_limits;

// Starts a program from PATH on three regular files. Spaces separate the words of `command`, which has no
// quoting. Returns its process id or -errno.
int mocra_converter_start(const char *command, int input, int output, int errors,
                          mocra_converter_limits limits);

// Whether the process has ended. If so, *status is its exit code, or minus the signal that ended it.
bool mocra_converter_poll(int process, int *status);

// Kills the process and waits for it.
void mocra_converter_kill(int process);

#endif
