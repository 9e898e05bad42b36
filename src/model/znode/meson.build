znode_needs = [keyspace_dep, protocol_dep, md_dep, libcrypto]
znode_lib = static_library(
    'room_znode',
    files(
        'acl.c',
        'edit.c',
        'graft.c',
        'import.c',
        'keys.c',
        'load.c',
        'path.c',
        'principal.c',
        'read.c',
        'request.c',
        'rows.c',
        'stage.c',
        'subtree.c',
        'upkeep.c',
        'write.c',
    ),
    include_directories: root_inc,
    dependencies: znode_needs,
)
znode_dep = declare_dependency(
    link_with: znode_lib,
    include_directories: root_inc,
    dependencies: znode_needs,
)
