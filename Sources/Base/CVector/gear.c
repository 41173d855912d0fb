#include "CVector.h"

#if defined(__x86_64__)
#include <immintrin.h>

#define VBMI __attribute__((target("avx512f,avx512bw,avx512dq,avx512vbmi")))
#define EACH(name, from, to) _Pragma("unroll") for (int name = from; name < to; name++)

// A block is eight groups of eight bytes, and lane j of a vector belongs to group j.

// words[k] is the table's word for byte k of each group. Gathering words is slow, so each of their bytes is looked up for the whole block
// at once, and three rounds of interleaving put the words together.
VBMI static inline void look_up(__m512i block, const uint8_t *planes, __m512i words[8]) {
    // Interleaving stays within 16 bytes: these hold two groups, which must take turns.
    const __m512i turns = _mm512_broadcast_i32x4(_mm_setr_epi8(0, 8, 1, 9, 2, 10, 3, 11, 4, 12, 5, 13, 6, 14, 7, 15));
    const __m512i index = _mm512_shuffle_epi8(block, turns);
    const __mmask64 high = _mm512_movepi8_mask(index);
    __m512i ones[8], twos[8], fours[8];
    EACH(plane, 0, 8) {
        // One instruction knows 128 entries, and leaves the indices that it is told to leave.
        const uint8_t *table = planes + 256 * plane;
        const __m512i low = _mm512_mask2_permutex2var_epi8(_mm512_loadu_si512(table), index, ~high, _mm512_loadu_si512(table + 64));
        ones[plane] = _mm512_mask2_permutex2var_epi8(_mm512_loadu_si512(table + 128), low, high, _mm512_loadu_si512(table + 192));
    }
    EACH(j, 0, 4) {
        twos[j] = _mm512_unpacklo_epi8(ones[2 * j], ones[2 * j + 1]);
        twos[4 + j] = _mm512_unpackhi_epi8(ones[2 * j], ones[2 * j + 1]);
    }
    EACH(half, 0, 2) EACH(j, 0, 2) {
        fours[4 * half + j] = _mm512_unpacklo_epi16(twos[4 * half + 2 * j], twos[4 * half + 2 * j + 1]);
        fours[4 * half + 2 + j] = _mm512_unpackhi_epi16(twos[4 * half + 2 * j], twos[4 * half + 2 * j + 1]);
    }
    EACH(j, 0, 4) {
        words[2 * j] = _mm512_unpacklo_epi32(fours[2 * j], fours[2 * j + 1]);
        words[2 * j + 1] = _mm512_unpackhi_epi32(fours[2 * j], fours[2 * j + 1]);
    }
}

// The hash after a byte is the sum of the last 64 words, each shifted by its distance: a prefix sum (Hillis and Steele, "Data Parallel
// Algorithms", CACM 1986), first within the groups, then over 2, 4 and 8 of them.
VBMI static size_t skip(const uint8_t *bytes, size_t count, uint64_t *hash, uint64_t mask, const uint8_t *planes) {
    const __m512i masks = _mm512_set1_epi64((long long)mask);
    // Of the block before. The hash so far counts as what its last group has added.
    __m512i before1 = _mm512_maskz_set1_epi64(0x80, (long long)*hash), before2 = before1, before4 = before1, before8 = before1;
    size_t done = 0;
    for (; count - done >= 64; done += 64) {
        // The processor does not read ahead across pages by itself, and a prefetch beyond the end does no harm.
        __builtin_prefetch((const void *)((uintptr_t)bytes + done + 2048));
        __m512i sums[8];
        look_up(_mm512_loadu_si512(bytes + done), planes, sums);
        EACH(k, 1, 8) sums[k] = _mm512_add_epi64(sums[k], _mm512_slli_epi64(sums[k - 1], 1));
        const __m512i over1 = sums[7];
        const __m512i over2 = _mm512_add_epi64(over1, _mm512_slli_epi64(_mm512_alignr_epi64(over1, before1, 7), 8));
        const __m512i over4 = _mm512_add_epi64(over2, _mm512_slli_epi64(_mm512_alignr_epi64(over2, before2, 6), 16));
        const __m512i over8 = _mm512_add_epi64(over4, _mm512_slli_epi64(_mm512_alignr_epi64(over4, before4, 4), 32));
        const __m512i start = _mm512_alignr_epi64(over8, before8, 7);
        __mmask8 goes_on = _mm512_test_epi64_mask(over8, masks);
        EACH(k, 0, 7) goes_on = _mm512_mask_test_epi64_mask(goes_on, _mm512_add_epi64(_mm512_slli_epi64(start, k + 1), sums[k]), masks);
        if (goes_on != 0xff) break;
        before1 = over1, before2 = over2, before4 = over4, before8 = over8;
    }
    *hash = (uint64_t)before8[7];
    return done;
}
#endif

size_t atoll_gear_skip(const uint8_t *bytes, size_t count, uint64_t *hash, uint64_t mask, const uint8_t *planes) {
#if defined(__x86_64__)
    if (__builtin_cpu_supports("avx512vbmi") && __builtin_cpu_supports("avx512bw") && __builtin_cpu_supports("avx512dq")) {
        return skip(bytes, count, hash, mask, planes);
    }
#endif
    return 0;
}
