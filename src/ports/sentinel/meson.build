sentinel_needs = [cluster_dep, front_dep]
sentinel_lib = static_library(
    'room_sentinel',
    files('choice.c', 'port.c', 'port_commands.c', 'replies.c', 'sentinel.c'),
    include_directories: root_inc,
    dependencies: sentinel_needs,
)
sentinel_dep = declare_dependency(
    link_with: sentinel_lib,
    include_directories: root_inc,
    dependencies: sentinel_needs,
)
