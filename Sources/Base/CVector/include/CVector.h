// The two loops that look at every byte of what is stored, with the vector instructions of x86-64.
// Pure functions. Each asks the processor what it has, and gives the same results without it.
#pragma once
#include <stddef.h>
#include <stdint.h>

// Rolls the Gear hash `*hash` over whole blocks of 64 bytes, up to the first block in which its bits under `mask` are all zero after some
// byte. Returns the count of bytes that it has rolled over: 0 without AVX-512 VBMI. `planes` is the table byte by byte: 256 times the lowest
// byte of each word, then the next, 2,048 in all.
size_t atoll_gear_skip(const uint8_t *bytes, size_t count, uint64_t *hash, uint64_t mask, const uint8_t *planes);

// The ways to hash several messages, from the slowest to the fastest.
#define ATOLL_SHA256_LIBRARY 0
#define ATOLL_SHA256_AVX2 1
#define ATOLL_SHA256_AVX512 2
#define ATOLL_SHA256_SHA_NI 3

// One bit for each method that the processor supports. In a virtual machine the query is slow, so keep the result.
unsigned atoll_sha256_methods(void);

// SHA-256 of up to ATOLL_SHA256_MANY messages, which should come the longest first; `digests` takes 32 bytes for each.
#define ATOLL_SHA256_MANY 32
void atoll_sha256_many(const uint8_t *const *messages, const size_t *lengths, size_t count, uint8_t *digests, int method);
