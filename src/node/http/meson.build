http_lib = static_library(
    'room_http',
    files(
        'hosts.c',
        'routes.c',
        'site.c',
    ),
    include_directories: root_inc,
    dependencies: [node_dep, console_dep],
)
http_dep = declare_dependency(
    link_with: http_lib,
    include_directories: root_inc,
    dependencies: [node_dep, console_dep],
)
