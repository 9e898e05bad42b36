protocol_lib = static_library(
    'room_protocol',
    files(
        'jute.c',
        'resp_json.c',
        'resp_parser.c',
        'resp_reply.c',
        'resp_writer.c',
    ),
    include_directories: root_inc,
    dependencies: [env_dep],
)
protocol_dep = declare_dependency(link_with: protocol_lib, include_directories: root_inc, dependencies: [env_dep])
