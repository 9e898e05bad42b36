recovery_lib = static_library(
    'room_recovery',
    files('message.c', 'plan.c'),
    include_directories: root_inc,
    dependencies: [consensus_dep, placement_dep],
)
recovery_dep = declare_dependency(
    link_with: recovery_lib,
    include_directories: root_inc,
    dependencies: [consensus_dep, placement_dep],
)
