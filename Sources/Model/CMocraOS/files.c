#include <errno.h>
#include <fcntl.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "mocra_files.h"

static const char source_attribute[] = "user.mocra.source";

int mocra_file_create_in_memory(void) {
    int descriptor = memfd_create("mocra", MFD_CLOEXEC);
    return descriptor < 0 ? -errno : descriptor;
}

int mocra_file_create_unnamed(const char *directory) {
    int descriptor = open(directory, O_TMPFILE | O_RDWR | O_CLOEXEC, 0666);
    return descriptor < 0 ? -errno : descriptor;
}

int mocra_file_link(int descriptor, const char *path) {
    // Unlike AT_EMPTY_PATH, this needs no capability. See open(2).
    char own[32];
    snprintf(own, sizeof(own), "/proc/self/fd/%d", descriptor);
    return linkat(AT_FDCWD, own, AT_FDCWD, path, AT_SYMLINK_FOLLOW) == 0 ? 0 : -errno;
}

void mocra_file_set_source(int descriptor, const char *source) {
    (void)fsetxattr(descriptor, source_attribute, source, strlen(source), 0);
}

mocra_file_source mocra_file_compare_source(const char *path, const char *source) {
    char value[128];
    ssize_t length = lgetxattr(path, source_attribute, value, sizeof(value));
    if (length < 0) return MOCRA_FILE_SOURCE_UNKNOWN;
    bool is_same = (size_t)length == strlen(source) && memcmp(value, source, (size_t)length) == 0;
    return is_same ? MOCRA_FILE_SOURCE_SAME : MOCRA_FILE_SOURCE_OTHER;
}
