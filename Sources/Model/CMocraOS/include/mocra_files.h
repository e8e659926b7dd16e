// Linux file calls that Swift's Glibc module lacks.
#ifndef MOCRA_FILES_H
#define MOCRA_FILES_H

typedef enum mocra_file_source {
    // The file has no source attribute, or its file system has no extended attributes.
    MOCRA_FILE_SOURCE_UNKNOWN,
    MOCRA_FILE_SOURCE_SAME,
    MOCRA_FILE_SOURCE_OTHER,
} mocra_file_source;

// Creates a file in memory. Returns its descriptor or -errno.
int mocra_file_create_in_memory(void);

// Creates a file without a name, which disappears with the process. Returns its descriptor or -errno.
int mocra_file_create_unnamed(const char *directory);

// Gives such a file a name that must not exist yet. Returns 0 or -errno.
int mocra_file_link(int descriptor, const char *path);

// Records where a file came from in an extended attribute, if the file system allows that.
void mocra_file_set_source(int descriptor, const char *source);

mocra_file_source mocra_file_compare_source(const char *path, const char *source);

#endif
