locker_lib = static_library(
    'room_locker',
    files('acquisition.c', 'gathering.c', 'locker.c'),
    include_directories: root_inc,
    dependencies: [call_dep, wait_dep],
)
locker_dep = declare_dependency(
    link_with: locker_lib,
    include_directories: root_inc,
    dependencies: [call_dep, wait_dep],
)
