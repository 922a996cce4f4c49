/* The level of this release, and which level brought which command. */
#include "proto/level.h"

#ifndef RELEASE_LEVEL /* CMakeLists.txt: the next release, for tests */
#define RELEASE_LEVEL 2u
#endif

const uint32_t release_level = RELEASE_LEVEL;

uint32_t command_level(const Mq__Command *c)
{
    if (c->body_case == MQ__COMMAND__BODY_HOME_CONFIRM &&
        (c->home_confirm->account != NULL || c->home_confirm->claim != NULL)) {
        return FEATURE_LEVEL_ACCOUNTS;
    }
    return c->body_case == MQ__COMMAND__BODY_LEVEL_TEST ? FEATURE_LEVEL_TEST : 1;
}
