router_lib = static_library(
    'room_router',
    files(
        'batch.c',
        'check_forwarded.c',
        'cluster_scan.c',
        'fan_out.c',
        'forward_message.c',
        'give_up.c',
        'leader.c',
        'lend.c',
        'merge.c',
        'moved.c',
        'renewals.c',
        'reply_kind.c',
        'riders.c',
        'router.c',
        'serve_forwarded.c',
        'span.c',
        'stream.c',
    ),
    include_directories: root_inc,
    dependencies: [shard_dep],
)
router_dep = declare_dependency(
    link_with: router_lib,
    include_directories: root_inc,
    dependencies: [shard_dep],
)
