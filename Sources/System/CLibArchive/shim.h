// The system's libarchive, by pkg-config: tar files.
#include <archive.h>
#include <archive_entry.h>
