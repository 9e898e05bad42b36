# All but main() itself, so that tests can link it.
main_lib = static_library(
    'room_main',
    files(
        'ask.c',
        'cert.c',
        'guard.c',
        'large_blocks.c',
        'link.c',
        'local.c',
        'lock.c',
        'loopback.c',
        'memory.c',
        'order.c',
        'password.c',
        'process.c',
        'query.c',
        'rebuild.c',
        'remote.c',
        'ring.c',
        'ring_svg.c',
        'show.c',
        'split.c',
        'tls_files.c',
        'usage.c',
    ),
    include_directories: root_inc,
    dependencies: [node_dep, backup_dep, adapters_dep],
)
main_dep = declare_dependency(
    link_with: main_lib,
    include_directories: root_inc,
    dependencies: [node_dep, backup_dep, adapters_dep],
)
main_sources = files(
    'main.c',
    'quota.c',
)
manual_sources = files(
    'manual.c',
)
