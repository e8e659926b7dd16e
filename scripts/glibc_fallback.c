// The functions of glibc 2.35 and 2.36 that mocra and its bundled libraries call. scripts/lower-glibc puts
// this library after glibc in the search order, so a host that has a function uses its own.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <link.h>
#include <signal.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/random.h>
#include <sys/syscall.h>
#include <unistd.h>

void arc4random_buf(void *buffer, size_t length) {
    for (size_t filled = 0; filled < length;) {
        ssize_t count = getrandom((char *)buffer + filled, length - filled, 0);
        // The function cannot report an error, and its callers rely on unpredictable bytes.
        if (count < 0 && errno != EINTR) abort();
        if (count > 0) filled += (size_t)count;
    }
}

uint32_t arc4random(void) {
    uint32_t value;
    arc4random_buf(&value, sizeof(value));
    return value;
}

int epoll_pwait2(int fd, struct epoll_event *events, int count, const struct timespec *timeout,
                 const sigset_t *mask) {
    return (int)syscall(SYS_epoll_pwait2, fd, events, count, timeout, mask, (size_t)(_NSIG / 8));
}

typedef struct {
    uintptr_t address;
    struct dl_find_object *result;
} object_search;

static int match_object(struct dl_phdr_info *object, size_t size, void *context) {
    (void)size;
    object_search *search = context;
    uintptr_t start = UINTPTR_MAX;
    uintptr_t end = 0;
    uintptr_t frames = 0;
    for (int i = 0; i < object->dlpi_phnum; i++) {
        const ElfW(Phdr) *segment = &object->dlpi_phdr[i];
        uintptr_t address = object->dlpi_addr + segment->p_vaddr;
        if (segment->p_type == PT_GNU_EH_FRAME) frames = address;
        if (segment->p_type != PT_LOAD) continue;
        if (address < start) start = address;
        if (address + segment->p_memsz > end) end = address + segment->p_memsz;
    }
    if (search->address < start || search->address >= end) return 0;
    *search->result = (struct dl_find_object){
        .dlfo_map_start = (void *)start, .dlfo_map_end = (void *)end, .dlfo_eh_frame = (void *)frames};
    return 1;
}

// libgcc calls this to unwind a C++ exception. It does not read the link map, which stays NULL.
int _dl_find_object(void *address, struct dl_find_object *result) {
    object_search search = {.address = (uintptr_t)address, .result = result};
    return dl_iterate_phdr(match_object, &search) == 1 ? 0 : -1;
}
