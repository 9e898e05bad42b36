# All but main() itself, so that tests can link it.
main_lib = static_library(
    'room_main',
    files(
        'ask.c',
        'backup.c',
        'cert.c',
        'descriptor.c',
        'export.c',
        'guard.c',
        'input.c',
        'key_file.c',
        'large_blocks.c',
        'link.c',
        'local.c',
        'lock.c',
        'loopback.c',
        'memory.c',
        'order.c',
        'output.c',
        'password.c',
        'process.c',
        'progress.c',
        'query.c',
        'rebuild.c',
        'remote.c',
        'rescue.c',
        'rescue_report.c',
        'restore.c',
        'ring.c',
        'ring_svg.c',
        'show.c',
        'split.c',
        'tls_files.c',
        'usage.c',
        'verify.c',
        'work_dir.c',
    ),
    include_directories: root_inc,
    dependencies: [node_dep, backup_dep, migrate_dep, rescue_dep, adapters_dep],
)
main_dep = declare_dependency(
    link_with: main_lib,
    include_directories: root_inc,
    dependencies: [node_dep, backup_dep, migrate_dep, rescue_dep, adapters_dep],
)
main_sources = files(
    'main.c',
    'quota.c',
)
manual_sources = files(
    'manual.c',
)
