acl_lib = static_library(
    'room_acl',
    files(
        'acl.c',
        'denials.c',
        'digest_md5.c',
        'hasher.c',
        'password.c',
        'patches.c',
        'restored.c',
        'rights.c',
        'rules.c',
        'throttle.c',
        'user_text.c',
        'users.c',
    ),
    include_directories: root_inc,
    dependencies: [audit_dep, env_dep, config_dep, protocol_dep, md_dep, libcrypto],
)
acl_dep = declare_dependency(
    link_with: acl_lib,
    include_directories: root_inc,
    dependencies: [audit_dep, env_dep, config_dep, protocol_dep, md_dep, libcrypto],
)
