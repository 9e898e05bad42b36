disk_lib = static_library(
    'room_disk',
    files('log_garbage.c', 'pace.c', 'space.c'),
    include_directories: root_inc,
    dependencies: [env_dep],
)
disk_dep = declare_dependency(
    link_with: disk_lib,
    include_directories: root_inc,
    dependencies: [env_dep],
)
