clock_needs = [peer_dep]
clock_lib = static_library(
    'room_clock',
    files('clock.c', 'message.c'),
    include_directories: root_inc,
    dependencies: clock_needs,
)
clock_dep = declare_dependency(
    link_with: clock_lib,
    include_directories: root_inc,
    dependencies: clock_needs,
)
