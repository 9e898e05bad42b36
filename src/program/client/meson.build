client_needs = [format_dep, protocol_dep, znode_dep]
client_lib = static_library(
    'room_client',
    files(
        'errors.c',
        'link.c',
        'retry.c',
        'window.c',
    ),
    include_directories: root_inc,
    dependencies: client_needs,
)
client_dep = declare_dependency(
    link_with: client_lib,
    include_directories: root_inc,
    dependencies: client_needs,
)
