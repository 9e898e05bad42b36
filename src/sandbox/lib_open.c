#include "sandbox/libraries.h"

void sandbox_open_libraries(lua_State *L)
{
    (void)L;
}

void sandbox_reset_libraries(lua_State *L)
{
    (void)L;
}
