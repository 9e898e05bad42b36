adapter_uv_sources = files(
    'uv_address.c',
    'uv_appender.c',
    'uv_bind.c',
    'uv_dial.c',
    'uv_disk.c',
    'uv_env.c',
    'uv_hangup.c',
    'uv_io_conn.c',
    'uv_io_thread.c',
    'uv_log.c',
    'uv_lookup.c',
    'uv_net.c',
    'uv_shared.c',
  'uv_unix.c',
    'uv_tables.c',
    'uv_work.c',
    'uv_yield.c',
)
adapter_uv_lib = static_library(
    'adapter_uv',
    adapter_uv_sources,
    include_directories: root_inc,
    dependencies: [env_dep, uv_dep, threads_dep],
)
adapter_uv_dep = declare_dependency(
    link_with: adapter_uv_lib,
    include_directories: root_inc,
    dependencies: [env_dep, uv_dep, threads_dep],
)
adapters_dep = adapter_uv_dep # for tests/unit/adapters
