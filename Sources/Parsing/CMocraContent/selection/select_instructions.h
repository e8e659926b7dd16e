// The hottest loops are compiled once for each instruction set, and chosen at run time.
#ifndef MOCRA_SELECT_INSTRUCTIONS_H
#define MOCRA_SELECT_INSTRUCTIONS_H

// All give the same results.
typedef enum select_instructions {
    SELECT_PORTABLE,
#if defined(__x86_64__)
    SELECT_AVX2,
#endif
} select_instructions;

// For the code that the versions share.
#define SELECT_INLINE __attribute__((always_inline)) static inline
// Without FMA, which would round differently.
#define SELECT_WITH_AVX2 __attribute__((target("avx2,bmi,bmi2,popcnt")))

static inline select_instructions select_best_instructions(void) {
#if defined(__x86_64__)
    if (__builtin_cpu_supports("avx2") && __builtin_cpu_supports("fma") && __builtin_cpu_supports("bmi") &&
        __builtin_cpu_supports("bmi2"))
        return SELECT_AVX2;
#endif
    return SELECT_PORTABLE;
}

#endif
