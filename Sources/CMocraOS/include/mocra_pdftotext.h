// Runs poppler's pdftotext in a child process with resource limits.
#ifndef MOCRA_PDFTOTEXT_H
#define MOCRA_PDFTOTEXT_H

#include <stdbool.h>
#include <stdint.h>

typedef struct mocra_pdftotext_limits {
    uint64_t memory_bytes;
    uint64_t output_bytes;
    uint64_t cpu_seconds;
} mocra_pdftotext_limits;

// Starts the program from PATH on three regular files. Returns its process id or -errno.
int mocra_pdftotext_start(int input, int output, int errors, mocra_pdftotext_limits limits);

// Whether the process has ended. If so, *status is its exit code, or minus the signal that ended it.
bool mocra_pdftotext_poll(int process, int *status);

// Kills the process and waits for it.
void mocra_pdftotext_kill(int process);

#endif
