cipher_lib = static_library(
    'room_cipher',
    files(
        'cipher.c',
        'data_key.c',
        'stream.c',
    ),
    include_directories: root_inc,
    dependencies: [env_dep, libcrypto],
)
cipher_dep = declare_dependency(
    link_with: cipher_lib,
    include_directories: root_inc,
    dependencies: [env_dep, libcrypto],
)
