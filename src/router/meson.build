router_lib = static_library(
    'room_router',
    files(
        'router.c',
        'router_batch.c',
        'router_check.c',
        'fan_out_plan.c',
        'router_forward.c',
        'router_give_up.c',
        'router_leader.c',
        'router_serve.c',
        'router_fan_out.c',
        'router_stream.c',
        'router_cluster_scan.c',
    ),
    include_directories: root_inc,
    dependencies: [shard_dep],
)
router_dep = declare_dependency(
    link_with: router_lib,
    include_directories: root_inc,
    dependencies: [shard_dep],
)
