#include "CVector.h"

// The only interface of libcrypto that shows the state, and so can go on from one that was reached elsewhere.
#define OPENSSL_SUPPRESS_DEPRECATED
#include <openssl/sha.h>

// A message under way: `state` is of what lies before `rest`, which is whole blocks.
typedef struct {
    SHA256_CTX state;
    const uint8_t *rest;
    size_t left;
} Message;

#if defined(__x86_64__)
#include <cpuid.h>
#include <immintrin.h>

#define SHA_NI __attribute__((target("sha,sse4.1")))
#define EACH(name, to) _Pragma("unroll") for (int name = 0; name < to; name++)

// FIPS 180-4 §4.2.2.
static const uint32_t constants[64] = {
    0x428a2f98, 0x71374491, 0xb5c0fbcf, 0xe9b5dba5, 0x3956c25b, 0x59f111f1, 0x923f82a4, 0xab1c5ed5,
    0xd807aa98, 0x12835b01, 0x243185be, 0x550c7dc3, 0x72be5d74, 0x80deb1fe, 0x9bdc06a7, 0xc19bf174,
    0xe49b69c1, 0xefbe4786, 0x0fc19dc6, 0x240ca1cc, 0x2de92c6f, 0x4a7484aa, 0x5cb0a9dc, 0x76f988da,
    0x983e5152, 0xa831c66d, 0xb00327c8, 0xbf597fc7, 0xc6e00bf3, 0xd5a79147, 0x06ca6351, 0x14292967,
    0x27b70a85, 0x2e1b2138, 0x4d2c6dfc, 0x53380d13, 0x650a7354, 0x766a0abb, 0x81c2c92e, 0x92722c85,
    0xa2bfe8a1, 0xa81a664b, 0xc24b8b70, 0xc76c51a3, 0xd192e819, 0xd6990624, 0xf40e3585, 0x106aa070,
    0x19a4c116, 0x1e376c08, 0x2748774c, 0x34b0bcb5, 0x391c0cb3, 0x4ed8aa4a, 0x5b9cca4f, 0x682e6ff3,
    0x748f82ee, 0x78a5636f, 0x84c87814, 0x8cc70208, 0x90befffa, 0xa4506ceb, 0xbef9a3f7, 0xc67178f2,
};

static void advance(Message *message, size_t count) {
    const uint64_t bits = ((uint64_t)message->state.Nh << 32 | message->state.Nl) + 8 * (uint64_t)count;
    message->state.Nl = (uint32_t)bits;
    message->state.Nh = (uint32_t)(bits >> 32);
    message->rest += count;
    message->left -= count;
}

// The processor does not read ahead across pages by itself, and a prefetch beyond the end does no harm.
static inline void read_ahead(const uint8_t *place) { __builtin_prefetch((const void *)((uintptr_t)place + 512)); }

// The compression function (FIPS 180-4 §6.2.2) over the next `count` bytes of two messages, which are whole blocks. Each round waits for
// the one before it, for longer than the processor needs to begin it: the other message's round fits between them (Gulley et al., "Intel SHA
// Extensions", 2013).
SHA_NI static void compress_two(Message *const messages[2], size_t count) {
    const uint8_t *const bytes[2] = {messages[0]->rest, messages[1]->rest};
    const __m128i big_endian = _mm_setr_epi8(3, 2, 1, 0, 7, 6, 5, 4, 11, 10, 9, 8, 15, 14, 13, 12);
    __m128i abef[2], cdgh[2];
    EACH(m, 2) {
        const int *h = (const int *)messages[m]->state.h;
        abef[m] = _mm_set_epi32(h[0], h[1], h[4], h[5]);
        cdgh[m] = _mm_set_epi32(h[2], h[3], h[6], h[7]);
    }
    for (size_t offset = 0; offset < count; offset += 64) {
        const __m128i old_abef[2] = {abef[0], abef[1]}, old_cdgh[2] = {cdgh[0], cdgh[1]};
        EACH(m, 2) read_ahead(bytes[m] + offset);
        // The last 16 words of each schedule.
        __m128i words[2][4];
        // Four rounds a step.
        EACH(step, 16) EACH(m, 2) {
            __m128i *w = words[m];
            if (step < 4) {
                w[step] = _mm_shuffle_epi8(_mm_loadu_si128((const __m128i *)(bytes[m] + offset + 16 * step)), big_endian);
            } else {
                const __m128i early = _mm_sha256msg1_epu32(w[step % 4], w[(step + 1) % 4]);
                const __m128i seventh = _mm_alignr_epi8(w[(step + 3) % 4], w[(step + 2) % 4], 4);
                w[step % 4] = _mm_sha256msg2_epu32(_mm_add_epi32(early, seventh), w[(step + 3) % 4]);
            }
            const __m128i input = _mm_add_epi32(w[step % 4], _mm_loadu_si128((const __m128i *)(constants + 4 * step)));
            cdgh[m] = _mm_sha256rnds2_epu32(cdgh[m], abef[m], input);
            abef[m] = _mm_sha256rnds2_epu32(abef[m], cdgh[m], _mm_shuffle_epi32(input, 0x0e));
        }
        EACH(m, 2) {
            abef[m] = _mm_add_epi32(abef[m], old_abef[m]);
            cdgh[m] = _mm_add_epi32(cdgh[m], old_cdgh[m]);
        }
    }
    EACH(m, 2) {
        uint32_t feba[4], hgdc[4];
        _mm_storeu_si128((__m128i *)feba, abef[m]);
        _mm_storeu_si128((__m128i *)hgdc, cdgh[m]);
        const uint32_t h[8] = {feba[3], feba[2], hgdc[3], hgdc[2], feba[1], feba[0], hgdc[1], hgdc[0]};
        EACH(word, 8) messages[m]->state.h[word] = h[word];
        advance(messages[m], count);
    }
}

// Two at a time, until one has no whole block left and the next takes its place.
static void compress(Message messages[], size_t count) {
    Message *pair[2];
    size_t taken = 0;
    for (size_t m = 0; m < count; m++) {
        pair[taken++] = &messages[m];
        if (taken < 2) continue;
        const size_t common = (pair[0]->left < pair[1]->left ? pair[0]->left : pair[1]->left) / 64 * 64;
        if (common > 0) compress_two(pair, common);
        if (pair[0]->left < pair[1]->left) pair[0] = pair[1];
        taken = 1;
    }
}

// Without SHA instructions, each 32-bit lane of a vector works on another message (Gueron and Krasnov, "Simultaneous Hashing of Multiple
// Messages", 2012).
#define LANES 8
#define INLINE_AVX2 __attribute__((target("avx2"), always_inline)) static inline
#define ROTATE(x, n) ((x) >> (n) | (x) << (32 - (n)))
typedef uint32_t Words __attribute__((vector_size(4 * LANES)));

// Loads four big-endian words of each message. Lane m of `out[w]` is word w of message m.
INLINE_AVX2 void load_four(const uint8_t *const bytes[LANES], size_t offset, Words out[4]) {
    const __m256i big_endian = _mm256_broadcastsi128_si256(_mm_setr_epi8(3, 2, 1, 0, 7, 6, 5, 4, 11, 10, 9, 8, 15, 14, 13, 12));
    __m256i rows[4];
    EACH(m, 4) {
        const __m256i both = _mm256_loadu2_m128i((const __m128i *)(bytes[m + 4] + offset), (const __m128i *)(bytes[m] + offset));
        rows[m] = _mm256_shuffle_epi8(both, big_endian);
    }
    const __m256i low01 = _mm256_unpacklo_epi32(rows[0], rows[1]), low23 = _mm256_unpacklo_epi32(rows[2], rows[3]);
    const __m256i high01 = _mm256_unpackhi_epi32(rows[0], rows[1]), high23 = _mm256_unpackhi_epi32(rows[2], rows[3]);
    out[0] = (Words)_mm256_unpacklo_epi64(low01, low23);
    out[1] = (Words)_mm256_unpackhi_epi64(low01, low23);
    out[2] = (Words)_mm256_unpacklo_epi64(high01, high23);
    out[3] = (Words)_mm256_unpackhi_epi64(high01, high23);
}

// The compression function over the next `count` bytes of `used` messages. The idle lanes repeat the first message.
INLINE_AVX2 void compress_eight(Message *const messages[LANES], size_t used, size_t count) {
    const uint8_t *bytes[LANES];
    Words state[8];
    for (size_t m = 0; m < LANES; m++) {
        const Message *message = messages[m < used ? m : 0];
        bytes[m] = message->rest;
        EACH(word, 8) state[word][m] = message->state.h[word];
    }
    for (size_t offset = 0; offset < count; offset += 64) {
        Words w[16], v[8];
        EACH(m, LANES) read_ahead(bytes[m] + offset);
        EACH(part, 4) load_four(bytes, offset + 16 * part, w + 4 * part);
        EACH(word, 8) v[word] = state[word];
        // Sixteen rounds a step, so that the loop stays within the processor's cache of decoded instructions.
        _Pragma("nounroll") for (int step = 0; step < 4; step++) {
            if (step > 0) EACH(t, 16) {
                const Words x = w[(t + 1) % 16], y = w[(t + 14) % 16];
                w[t] += (ROTATE(x, 7) ^ ROTATE(x, 18) ^ x >> 3) + w[(t + 9) % 16] + (ROTATE(y, 17) ^ ROTATE(y, 19) ^ y >> 10);
            }
            // The working variables a to h move one place with each round.
            EACH(t, 16) {
                const Words a = v[(16 - t) % 8], b = v[(17 - t) % 8], c = v[(18 - t) % 8];
                const Words e = v[(20 - t) % 8], f = v[(21 - t) % 8], g = v[(22 - t) % 8], h = v[(23 - t) % 8];
                const Words sum = h + w[t] + constants[16 * step + t] + (g ^ (e & (f ^ g))) + (ROTATE(e, 6) ^ ROTATE(e, 11) ^ ROTATE(e, 25));
                v[(19 - t) % 8] += sum;
                v[(23 - t) % 8] = sum + (ROTATE(a, 2) ^ ROTATE(a, 13) ^ ROTATE(a, 22)) + (b ^ ((a ^ b) & (b ^ c)));
            }
        }
        EACH(word, 8) state[word] += v[word];
    }
    for (size_t m = 0; m < used; m++) {
        EACH(word, 8) messages[m]->state.h[word] = state[word][m];
        advance(messages[m], count);
    }
}

__attribute__((target("avx2"))) static void compress_avx2(Message *const messages[LANES], size_t used, size_t count) {
    compress_eight(messages, used, count);
}

// The same source: AVX-512 has one instruction for a rotation, and for any logic of three operands. Its 256-bit forms keep the clock rate.
__attribute__((target("avx512f,avx512vl"))) static void compress_avx512(Message *const messages[LANES], size_t used, size_t count) {
    compress_eight(messages, used, count);
}

// A message that has no whole block left gives its lane to the next. With fewer than `fewest` left, the library is faster.
static void compress_in_lanes(Message messages[], size_t count, size_t fewest, void (*run)(Message *const[LANES], size_t, size_t)) {
    Message *lanes[LANES];
    for (size_t used = 0, next = 0;;) {
        for (; used < LANES && next < count; next++) {
            if (messages[next].left >= 64) lanes[used++] = &messages[next];
        }
        if (used < fewest) return;
        size_t common = SIZE_MAX;
        for (size_t m = 0; m < used; m++) common = lanes[m]->left < common ? lanes[m]->left : common;
        run(lanes, used, common / 64 * 64);
        for (size_t m = used; m-- > 0;) {
            if (lanes[m]->left < 64) lanes[m] = lanes[--used];
        }
    }
}
#endif

unsigned atoll_sha256_methods(void) {
    unsigned methods = 1 << ATOLL_SHA256_LIBRARY;
#if defined(__x86_64__)
    unsigned a, b, c, d;
    if (__builtin_cpu_supports("avx2")) methods |= 1 << ATOLL_SHA256_AVX2;
    if (__builtin_cpu_supports("avx512vl")) methods |= 1 << ATOLL_SHA256_AVX512;
    if (__builtin_cpu_supports("sse4.1") && __get_cpuid_count(7, 0, &a, &b, &c, &d) && (b & bit_SHA)) methods |= 1 << ATOLL_SHA256_SHA_NI;
#endif
    return methods;
}

void atoll_sha256_many(const uint8_t *const *bytes, const size_t *lengths, size_t count, uint8_t *digests, int method) {
    if (count > ATOLL_SHA256_MANY) __builtin_trap();
    Message messages[ATOLL_SHA256_MANY];
    for (size_t m = 0; m < count; m++) {
        messages[m] = (Message){.rest = bytes[m], .left = lengths[m]};
        SHA256_Init(&messages[m].state);
    }
#if defined(__x86_64__)
    if (method == ATOLL_SHA256_SHA_NI) compress(messages, count);
    if (method == ATOLL_SHA256_AVX512) compress_in_lanes(messages, count, 2, compress_avx512);
    if (method == ATOLL_SHA256_AVX2) compress_in_lanes(messages, count, 3, compress_avx2);
#endif
    // What is left, and the padding, are the library's.
    for (size_t m = 0; m < count; m++) {
        if (messages[m].left > 0) SHA256_Update(&messages[m].state, messages[m].rest, messages[m].left);
        SHA256_Final(digests + SHA256_DIGEST_LENGTH * m, &messages[m].state);
    }
}
