// The system's libpq, loaded on first use: with its TLS, Kerberos and LDAP libraries, it would be a large
// part of every command's start-up. Its header supplies only types.
#include <dlfcn.h>

#if __has_include(<libpq-fe.h>)
#include <libpq-fe.h>
#else
#include <postgresql/libpq-fe.h>
#endif

#define MOCRA_LIBPQ_FUNCTIONS(X) \
    X(PQclear)                   \
    X(PQconnectPoll)             \
    X(PQconnectStart)            \
    X(PQconnectionNeedsPassword) \
    X(PQconninfo)                \
    X(PQconninfoFree)            \
    X(PQconninfoParse)           \
    X(PQconsumeInput)            \
    X(PQerrorMessage)            \
    X(PQfinish)                  \
    X(PQflush)                   \
    X(PQgetResult)               \
    X(PQgetisnull)               \
    X(PQgetvalue)                \
    X(PQhost)                    \
    X(PQhostaddr)                \
    X(PQisBusy)                  \
    X(PQntuples)                 \
    X(PQport)                    \
    X(PQresultErrorField)        \
    X(PQresultErrorMessage)      \
    X(PQresultStatus)            \
    X(PQsendQueryParams)         \
    X(PQsetErrorVerbosity)       \
    X(PQsetNoticeProcessor)      \
    X(PQsetnonblocking)          \
    X(PQsocket)                  \
    X(PQstatus)

#define MOCRA_LIBPQ_MEMBER(name) __typeof__(name) *name;
#define MOCRA_LIBPQ_LOAD(name) \
    if ((library->name = (__typeof__(name) *)dlsym(handle, #name)) == NULL) return dlerror();

typedef struct mocra_libpq {
    MOCRA_LIBPQ_FUNCTIONS(MOCRA_LIBPQ_MEMBER)
} mocra_libpq;

// Returns NULL, or the loader's error.
static inline const char *mocra_libpq_load(mocra_libpq *library) {
    void *handle = dlopen("libpq.so.5", RTLD_NOW | RTLD_LOCAL);
    if (handle == NULL) return dlerror();
    MOCRA_LIBPQ_FUNCTIONS(MOCRA_LIBPQ_LOAD)
    return NULL;
}
