/* Makes memory run out at a chosen call, to test how the code handles that.
 *
 *     for (unsigned n = 1; n <= calls; n++) {
 *         scarce_fail_at(n);
 *         CHECK_EQ(work(), STATUS_NO_MEMORY);
 *     }
 *
 * This affects only malloc and calloc in our own code, and only the programs that CMakeLists.txt
 * links for it (scarce_tests). It is not thread-safe. */
#ifndef MQ_TESTS_LIB_SCARCE_H
#define MQ_TESTS_LIB_SCARCE_H

#include <stdint.h>

/* Makes the n-th call from now on fail; all other calls succeed. With 0, no call fails. Resets the
 * count of calls to 0. */
void scarce_fail_at(uint64_t n);
/* Calls since. */
uint64_t scarce_calls(void);

#endif
