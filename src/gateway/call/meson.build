call_lib = static_library(
    'room_call',
    files('call.c'),
    include_directories: root_inc,
    dependencies: [router_dep],
)
call_dep = declare_dependency(
    link_with: call_lib,
    include_directories: root_inc,
    dependencies: [router_dep],
)
