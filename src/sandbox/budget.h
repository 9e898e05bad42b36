/*
 * C functions that a script calls use these to stay within its budget. Both may leave the run at
 * once, past every pcall, so a caller must hold no memory but Lua's.
 */
#ifndef SANDBOX_BUDGET_H
#define SANDBOX_BUDGET_H

#include <lua.h>
#include <stdint.h>

/*
 * Accounts for work, in units of about a nanosecond. It is cheap: the host hears of it every 50 µs
 * or so, and may then pause or stop the run. Lua's memory does not change during a pause.
 */
void sandbox_spend(lua_State *L, uint64_t work);
/* Ends the run as SANDBOX_OVER_LIMIT. The text is the whole error, such as "ERR too deep". */
_Noreturn void sandbox_exceed(lua_State *L, const char *text);

#endif
