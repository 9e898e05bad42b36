adapter_mhd_lib = static_library(
    'adapter_mhd',
    files(
        'mhd.c',
        'mhd_response.c',
    ),
    include_directories: root_inc,
    dependencies: [env_dep, microhttpd_dep],
)
adapter_mhd_dep = declare_dependency(
    link_with: adapter_mhd_lib,
    include_directories: root_inc,
    dependencies: [env_dep, microhttpd_dep],
)
