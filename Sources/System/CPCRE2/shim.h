// The system's PCRE2 for UTF-8, by pkg-config.
#define PCRE2_CODE_UNIT_WIDTH 8
#include <pcre2.h>
