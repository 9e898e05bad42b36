# The linker sends Lua's calls of these functions to the vm_*.c files, so Lua is linked statically.
replaced_in_lua = [
    'lua_getstack',
    'lua_load',
    'lua_newthread',
    'lua_setmetatable',
    'lua_tointeger',
    'lua_topointer',
    'luaC_step',
    'luaD_poscall',
    'luaD_precall',
    'luaD_throw',
    'luaH_free',
    'luaH_get',
    'luaH_getn',
    'luaH_getnum',
    'luaH_getstr',
    'luaH_new',
    'luaH_next',
    'luaH_resizearray',
    'luaH_set',
    'luaH_setnum',
    'luaH_setstr',
    'luaK_concat',
    'luaK_infix',
    'luaO_str2d',
    'luaS_newlstr',
    'luaS_resize',
    'luaU_undump',
    'strcoll',
]
sandbox_link_args = []
foreach name : replaced_in_lua
    sandbox_link_args += '-Wl,--wrap=' + name
    if get_option('b_pgo') != 'off'
        # GNU ld 2.40 crashes if debug information names a wrapper whose original is not linked.
        sandbox_link_args += '-Wl,--undefined=' + name
    endif
endforeach

sandbox_needs = [protocol_dep, lua_dep, md_dep, xxhash_dep, m_dep]
sandbox_lib = static_library(
    'room_sandbox',
    files(
        'builtins.c',
        'functions.c',
        'heap.c',
        'interpreter.c',
        'lib_bit.c',
        'lib_concat.c',
        'lib_format.c',
        'lib_json.c',
        'lib_json_decode.c',
        'lib_json_encode.c',
        'lib_matcher.c',
        'lib_msgpack.c',
        'lib_open.c',
        'lib_pattern.c',
        'lib_string.c',
        'lib_struct.c',
        'lib_support.c',
        'redis_api.c',
        'run.c',
        'sandbox.c',
        'shebang.c',
        'values_from_resp.c',
        'values_to_resp.c',
        'vm_collector.c',
        'vm_costs.c',
        'vm_strings.c',
        'vm_tables.c',
    ),
    include_directories: root_inc,
    dependencies: sandbox_needs,
)
sandbox_dep = declare_dependency(
    link_with: sandbox_lib,
    link_args: sandbox_link_args,
    include_directories: root_inc,
    dependencies: sandbox_needs,
)
