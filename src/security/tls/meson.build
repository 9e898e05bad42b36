tls_lib = static_library(
    'room_tls',
    files(
        'conn.c',
        'context.c',
        'crl.c',
        'flaws.c',
        'handshake.c',
        'issue.c',
        'pem.c',
        'seeded.c',
        'subject.c',
        'system.c',
        'engine.c',
        'tls.c',
    ),
    include_directories: root_inc,
    dependencies: [audit_dep, config_dep, env_dep, libssl, libcrypto],
)
tls_dep = declare_dependency(
    link_with: tls_lib,
    include_directories: root_inc,
    dependencies: [audit_dep, config_dep, env_dep, libssl, libcrypto],
)
