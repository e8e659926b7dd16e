// Runs the Parquet encoder on JSON Lines from standard input, for tests and benchmarks:
//   parquet_convert FILE SCHEMA [GROUP_BYTES]
// A number in place of the schema keeps that many rows of an existing file, and appends to them.
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "mocra_parquet.h"

static void check(int result) {
    if (result == 0) return;
    fprintf(stderr, "%s\n", strerror(-result));
    exit(1);
}

int main(int count, char **arguments) {
    if (count < 3) return 2;
    mocra_parquet_limits limits = mocra_parquet_default_limits();
    if (count > 3) {
        limits.group_bytes = limits.sample_bytes = strtoul(arguments[3], NULL, 10);
        limits.page_bytes = limits.group_bytes / 32;
    }
    int descriptor = open(arguments[1], O_RDWR | O_CREAT, 0666);
    mocra_parquet *writer = mocra_parquet_new(descriptor, limits);
    if (arguments[2][0] == '{') {
        check(mocra_parquet_start(writer, (const uint8_t *)arguments[2], strlen(arguments[2])));
    } else {
        check(mocra_parquet_reopen(writer));
        check(mocra_parquet_keep(writer, strtoul(arguments[2], NULL, 10)));
    }
    char *line = NULL;
    size_t capacity = 0;
    for (ssize_t length; (length = getline(&line, &capacity, stdin)) > 0;)
        check(mocra_parquet_write(writer, (const uint8_t *)line, (size_t)length));
    check(mocra_parquet_finish(writer));
    mocra_parquet_free(writer);
    free(line);
    return close(descriptor) == 0 ? 0 : 1;
}
